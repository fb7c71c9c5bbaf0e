"""The queue that holds a channel's output until it is read."""

from threading import Event

from etcdtui.remote.ssh.paramiko_internals import PacketQueue


def test_reads_return_whole_packets_in_order_even_after_the_end():
    queue = PacketQueue(Event())
    for packet in (b"abc", b"de", b"f"):
        queue.feed(packet)
    queue.close()
    assert len(queue) == 6
    assert [queue.read(4) for _ in range(3)] == [b"abcde", b"f", b""]
    assert not queue.read_ready()


def test_reader_is_woken_by_the_end_and_by_data_but_not_by_an_empty_packet():
    wakeup = Event()
    queue = PacketQueue(wakeup)
    queue.feed(b"")
    assert not wakeup.is_set() and not queue.read_ready()
    queue.feed(b"a")
    assert wakeup.is_set() and queue.read_ready()
    wakeup.clear()
    queue.close()
    assert wakeup.is_set()
