/** Linux's default ip_local_port_range. */
export const isEphemeral = (port: number): boolean => port >= 32_768 && port <= 60_999;
