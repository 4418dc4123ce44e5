// @module-tag extra
import { definePacketTests } from "./packet-tests.ts";

definePacketTests("anywhere");
