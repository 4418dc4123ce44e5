/** Installed units and running agents of release 0.6.0 start the program by this path. */
import "../units/standby/cron-program.ts";
