"""sip-call.py REGISTRAR OWN-ADDRESS: registers one phone, and sends it a message from another.

Each socket is connected, so it accepts only packets from the registrar's address.
"""
import socket
import sys
import uuid

registrar, own = sys.argv[1:]


def phone():
    one = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
    one.settimeout(3)
    one.connect((registrar, 5060))
    return one


def send(one, method, target, user):
    contact = f"{own}:{one.getsockname()[1]}"
    headers = [
        f"{method} sip:{target} SIP/2.0",
        f"Via: SIP/2.0/UDP {contact};branch=z9hG4bK{uuid.uuid4().hex}",
        f"From: <sip:{user}@{registrar}>;tag=1",
        f"To: <sip:{user}@{registrar}>",
        f"Call-ID: {uuid.uuid4().hex}",
        f"CSeq: 1 {method}",
        f"Contact: <sip:{user}@{contact}>",
        "Max-Forwards: 70",
        "Content-Length: 0",
    ]
    one.send(("\r\n".join(headers) + "\r\n\r\n").encode())


callee, name = phone(), uuid.uuid4().hex
send(callee, "REGISTER", registrar, name)
assert callee.recv(4096).startswith(b"SIP/2.0 200")
send(phone(), "MESSAGE", f"{name}@{registrar}", name)
assert callee.recv(4096).startswith(b"MESSAGE")
