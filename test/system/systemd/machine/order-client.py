"""Sends numbered orders to ADDRESS without end, and appends each acknowledged one to FILE."""
import itertools
import socket
import sys
import time

address, path = sys.argv[1:]
numbers = itertools.count()
with open(path, "a", buffering=1) as acknowledged:
    while True:
        try:
            with socket.create_connection((address, 8080), 1) as server, server.makefile() as replies:
                for number in numbers:
                    server.sendall(b"%d\n" % number)
                    if not replies.readline():
                        break
                    print(number, file=acknowledged)
                    time.sleep(0.01)
        except OSError:
            time.sleep(0.1)
