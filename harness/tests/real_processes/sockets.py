"""Prints what sockets on the loopback do, to compare the simulation with the kernel."""

import errno
import os
import select
import socket
import struct
import threading
import time

HOME = "127.0.0.1"


def show(name, call):
    try:
        print(name, call())
    except OSError as error:
        print(name, errno.errorcode.get(error.errno, "timeout"))


def connected():
    with socket.create_server((HOME, 0)) as listener:
        client = socket.create_connection(listener.getsockname())
        return client, listener.accept()[0]


def streams():
    client, server = connected()
    show("names", lambda: client.getsockname() == server.getpeername())
    show("empty", lambda: server.recv(9, socket.MSG_DONTWAIT))
    client.sendmsg([b"ab", b"cd"])
    show("peek", lambda: server.recv(2, socket.MSG_PEEK))
    show("all", lambda: server.recv(4, socket.MSG_WAITALL))
    server.setsockopt(socket.SOL_SOCKET, socket.SO_RCVTIMEO, struct.pack("ll", 0, 9999))
    show("timeout", lambda: server.recv(1))
    server.shutdown(socket.SHUT_WR)
    show("end", lambda: client.recv(1))
    show("closed", lambda: server.send(b"x"))


def resets():
    client, server = connected()
    server.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
    server.close()
    show("reset", lambda: client.recv(1))

    unused, client = socket.socket(), socket.socket()
    unused.bind((HOME, 0))
    client.setblocking(False)
    show("connect", lambda: client.connect(unused.getsockname()))
    select.select([], [client], [])
    show("refused", lambda: client.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR))


def edges():
    client, server = connected()
    events = select.epoll()
    events.register(server, select.EPOLLIN | select.EPOLLET)
    for _ in range(2):
        client.send(b"x")
        show("edges", lambda: [len(events.poll(5)), len(events.poll(0.01))])


def backpressure():
    client, server = connected()
    threading.Thread(target=lambda: client.sendall(bytes(8 << 20))).start()
    time.sleep(0.05)
    show("large", lambda: len(server.makefile("rb").read(8 << 20)))


def inheritance():
    client, server = connected()
    if os.fork() == 0:
        time.sleep(0.02)
        os.write(os.dup(server.fileno()), b"child")
        os._exit(0)
    server.close()
    show("fork", lambda: client.makefile("rb").read())


def datagrams():
    one, other = (socket.socket(type=socket.SOCK_DGRAM) for _ in range(2))
    one.bind((HOME, 0))
    show("taken", lambda: other.bind(one.getsockname()))
    for message in (b"first", b"second"):
        other.sendto(message, one.getsockname())
    show("datagrams", lambda: [one.recv(3), one.recvfrom(9)[0]])

    ip_pktinfo = 8
    one.setsockopt(socket.IPPROTO_IP, ip_pktinfo, 1)
    other.sendto(b"third", one.getsockname())
    show("destination", lambda: one.recvmsg(9, 64)[:3])


def states():
    listener = socket.create_server((HOME, 0))
    client, server = connected()
    datagram = socket.socket(type=socket.SOCK_DGRAM)
    datagram.bind((HOME, 0))

    for end in listener, client:
        print("info", end.getsockopt(socket.IPPROTO_TCP, socket.TCP_INFO, 1))
    for end, table in (listener, "tcp"), (server, "tcp"), (datagram, "udp"):
        inode = os.readlink(f"/proc/self/fd/{end.fileno()}").strip("socket:[]")
        with open(f"/proc/net/{table}") as rows:
            row = next(row for row in map(str.split, rows) if row[9] == inode)
        print(table, row[1] == f"0100007F:{end.getsockname()[1]:04X}", row[3])


for probe in (streams, resets, edges, backpressure, inheritance, datagrams, states):
    probe()
