import uuid

import pytest

import leasehold


def test_the_status_lists_a_failed_tick(real: leasehold.Client) -> None:
    job = real.job(f"report-{uuid.uuid4().hex}", cron="0 0 1 1 *", at_most="10m")
    ticks = []

    def work(run: leasehold.Run) -> None:
        ticks.append(run.tick)
        raise KeyError("no paper")

    with pytest.raises(KeyError):
        job.try_run(work)
    status = job.status()
    assert status.unfinished_ticks == (leasehold.UnfinishedTick(ticks[0], "failed"),)
    assert (status.forgotten_ticks, status.held) == (0, False)


def test_a_new_job_has_no_unfinished_ticks(client: leasehold.Client) -> None:
    job = client.job(f"report-{uuid.uuid4().hex}", every="1h", at_most="10m")
    assert job.status().unfinished_ticks == ()
