"""A server that reports the addresses which it sees, and its client.

peer.py serve tcp|udp ADDRESS PORT [HOP-LIMIT]    peer.py ask tcp|udp ADDRESS PORT [SOURCE]
"""
import socket
import sys

action, protocol, address, port, *rest = sys.argv[1:]
family = socket.AF_INET6 if ":" in address else socket.AF_INET
own = socket.socket(family, socket.SOCK_STREAM if protocol == "tcp" else socket.SOCK_DGRAM)
own.setsockopt(socket.SOL_SOCKET, socket.SO_BROADCAST, 1)
own.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)

if action == "ask":
    own.settimeout(2.5)
    try:
        if rest:
            own.bind((rest[0], 0))
        if protocol == "tcp":
            own.connect((address, int(port)))
            print(own.recv(200).decode())
        else:
            own.sendto(b"?", (address, int(port)))
            text, sender = own.recvfrom(200)
            print(text.decode(), sender[0])
    except OSError as error:
        print("refused" if isinstance(error, ConnectionRefusedError) else "silent")
    sys.exit()

own.bind((address, int(port)))
if rest:
    own.setsockopt(socket.IPPROTO_IP, socket.IP_TTL, int(rest[0]))
if protocol == "tcp":
    own.listen()
print("ready", flush=True)
while True:
    if protocol == "tcp":
        connection, client = own.accept()
        connection.sendall(f"{client[0]} {connection.getsockname()[0]}".encode())
        connection.close()
    else:
        client = own.recvfrom(200)[1]
        # As a TFTP server does, port 69 replies from a new port.
        sender = socket.socket(family, socket.SOCK_DGRAM) if port == "69" else own
        sender.sendto(client[0].encode(), client)
