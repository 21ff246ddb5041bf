"""Programs that talk through TCP, multicast and pseudo terminals: `links.py ROLE`. Each checks its virtual times."""
import fcntl
import os
import select
import socket
import sys
import termios
import time
import tty

PORT = 9090


def receive(connection: socket.socket, count: int) -> None:
    while count:
        piece = connection.recv(count)
        if not piece:
            sys.exit(0)
        count -= len(piece)


def connect() -> socket.socket:
    """Tries until the server is there."""
    while True:
        try:
            return socket.create_connection(("127.0.0.1", PORT), timeout=30)
        except ConnectionRefusedError:
            time.sleep(0.3)


def simulator() -> None:
    """A header and a body in two writes meet Nagle's algorithm, and an image is larger than the buffers."""
    sizes = [8] * 30 + [921_600] * 10 + [1920 * 1080 * 3] * 3
    if not os.fork():
        time.sleep(1)
        connection = socket.create_server(("127.0.0.1", PORT)).accept()[0]
        for size in sizes:
            receive(connection, 12)
            connection.sendall(bytes(4))
            connection.sendmsg([bytes(size // 2)] * 2)
        return
    connection = connect()
    for size in sizes:
        connection.sendall(bytes(4))
        connection.sendall(bytes(8))
        receive(connection, 4 + size)
        print(time.time())
    os.wait()


def floods() -> None:
    with socket.create_server(("127.0.0.1", 0)) as server:
        client = socket.create_connection(server.getsockname(), timeout=0.1)
        try:
            client.sendall(bytes(200_000_000))
        except TimeoutError:
            print("full")


def serial_port() -> None:
    device, port = os.openpty()
    tty.setraw(port)
    rounds = 300
    if not os.fork():
        for _ in range(2 * rounds):
            os.write(device, os.read(device, 1))
            os.write(device, b"\n")
        return
    waiter = select.epoll()
    waiter.register(port, select.EPOLLIN)
    for _ in range(rounds):
        os.write(port, b"?")
        assert waiter.poll(2) and os.read(port, 9) == b"?\n"
        os.write(port, b"?")
        time.sleep(1)
        assert any(fcntl.ioctl(port, termios.FIONREAD, bytes(4))) and os.read(port, 9) == b"?\n"
    os.wait()
    settings = termios.tcgetattr(port)
    settings[6][termios.VMIN], settings[6][termios.VTIME] = 0, 50
    termios.tcsetattr(port, termios.TCSANOW, settings)
    start = time.monotonic()
    assert os.read(port, 9) == b"" and 5 <= time.monotonic() - start < 5.1


def awaits_a_terminal() -> None:
    port = os.open(sys.argv[2], os.O_RDONLY | os.O_NOCTTY)
    print("waiting")
    assert select.select([port], [], [], 600)[0]


def discovers() -> None:
    """Finds its child by multicast, as Gazebo finds its bridge. A message of another run is an error."""
    group = ("239.255.0.7", PORT)
    listener = socket.socket(type=socket.SOCK_DGRAM)
    listener.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    listener.bind(("", PORT))
    listener.setsockopt(socket.IPPROTO_IP, socket.IP_ADD_MEMBERSHIP, socket.inet_aton(group[0]) + bytes(4))
    name = os.urandom(8)
    if not os.fork():
        for _ in range(20):
            socket.socket(type=socket.SOCK_DGRAM).sendto(name, group)
            sum(range(300_000))
            time.sleep(1)
        return
    for _ in range(20):
        assert listener.recv(99) == name
    os.wait()


def keeps_its_port() -> None:
    assert socket.getaddrinfo("127.0.0.1", PORT, socket.AF_INET, flags=socket.AI_ADDRCONFIG)
    with socket.create_server(("127.0.0.1", PORT)):
        sum(range(15_000_000))


if __name__ == "__main__":
    globals()[sys.argv[1]]()
