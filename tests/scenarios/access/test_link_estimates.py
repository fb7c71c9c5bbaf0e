"""Estimates of transfers follow the measured link."""

import pytest

from etcdtui.remote.link import Direction, Link, choose_codecs, estimate_download, estimate_upload

HOST, SIZE = "masternode1", 2_000_000_000


@pytest.mark.parametrize("ssh", [True, False])
def test_estimate_on_a_slow_link_allows_for_direction_and_compression(simulate, tmp_path, ssh):
    cluster, etcdtui = simulate(ssh=ssh)
    cluster.link_speeds = (2.5e6, 0.625e6)
    runner, encrypted = etcdtui.monitor.runner(HOST), tmp_path / "db"
    encrypted.write_bytes(cluster.scheduler.random.randbytes(1 << 20))
    assert estimate_download(runner, SIZE, "/db") == pytest.approx(200, rel=0.02)
    assert estimate_upload(runner, SIZE, "/db") == pytest.approx(800, rel=0.02)
    assert estimate_upload(runner, SIZE, encrypted) == pytest.approx(3200, rel=0.02)


@pytest.mark.parametrize(("speed", "codecs"), [(2.5e6, ("zstd", "gzip")), (50e6, ("zstd",)), (1e9, ())])
def test_distant_host_uses_compressors_that_outrun_the_link(simulate, speed, codecs):
    cluster, etcdtui = simulate()
    cluster.link_speeds = (speed, speed)
    link = Link(etcdtui.monitor.runner(HOST), tuple, etcdtui.runtime)
    link.record_round_trip(0.005)
    assert link.choose_codecs(Direction.DOWN, SIZE) == codecs


def test_transfer_from_a_far_host_is_compressed_without_a_probe(simulate):
    cluster, etcdtui = simulate()
    link, started_at = Link(etcdtui.monitor.runner(HOST), tuple, etcdtui.runtime), cluster.now
    link.record_round_trip(0.05)
    assert link.choose_codecs(Direction.DOWN, SIZE) == ("zstd", "gzip")
    assert cluster.now == started_at


def test_transfer_to_a_nearby_host_is_neither_probed_nor_compressed(simulate):
    cluster, etcdtui = simulate()
    started_at = cluster.now
    assert choose_codecs(etcdtui.monitor.runner(HOST), Direction.DOWN, SIZE) == ()
    assert cluster.now == started_at


def test_estimate_for_a_silent_host_is_unknown(simulate):
    cluster, etcdtui = simulate(api=False)
    cluster.hosts[HOST].ssh_fault = "silent"
    assert estimate_download(etcdtui.monitor.runner(HOST), SIZE) is None
