/** Running agents of release 0.6.0 start the program by this path. */
import "../units/standby/discovery-program.ts";
