"""The beginning and the end of problems, in the history and in the log."""
import re

import pytest
from exec_jobs import Exec
from harness import CALM, wait_until
from viewing import SERVICE, noted

MEMO = "log/problems"


def past(node, code):
    return [problem for problem in node.ok("history", "--all")["past_problems"] if problem["code"] == code]


def timeline(node):
    return node.run("history", "--all", text=True).stdout


def await_past(node, code, has_ended):
    def found():
        return next((each for each in past(node, code) if (each["until_ms"] is not None) == has_ended), None)
    return wait_until(found, 60, f"n{node.id} has {code} in its history")


def await_saved(node, words):
    file = node.data / MEMO
    wait_until(lambda: file.exists() and words.encode() in file.read_bytes(), 30, f"{MEMO} has {words}")


def lines(node, words, code):
    return [line for line in node.log_text().splitlines() if f"a problem has {words} code={code} " in line]


@pytest.mark.slow
def test_an_outage_can_be_read_after_a_reboot(node):
    database, checked = node.dir / "database", node.dir / "checked"
    database.touch()
    check = ["--name", "billing", "--check", f"test -e {database} && touch {checked}", "--check-interval", "100ms"]
    with Exec(node, "sleep", "600", options=check) as job:
        wait_until(checked.exists, 30, "the check has passed")
        database.unlink()
        job.wait(30)
    with Exec(node, "sleep", "600", options=check):  # as its unit restarts it
        await_past(node, "application_down", has_ended=False)
        assert re.search(r" critical +billing has been down for [\d.ms]+ so far", timeline(node))
        database.touch()
        outage = await_past(node, "application_down", has_ended=True)
        assert outage in node.get("/v1/overview").obj["past_problems"]
    assert (outage["subject"], outage["severity"], outage["kind"]) == ("billing", "critical", "application")
    assert outage["until_ms"] - outage["since_ms"] == outage["length_ms"] >= 9000 and not outage["end_unseen"]
    begun, = lines(node, "begun", "application_down")
    assert re.search(r' error .* subject=billing .* what=".*billing.*" do=".+"', begun)
    assert re.search(r" notice .* subject=billing lasted=\d", lines(node, "ended", "application_down")[0])

    node.restart()
    assert outage in node.get("/v1/history").obj["past_problems"]
    assert re.search(r" critical +billing was down for \d", timeline(node))


@pytest.mark.slow
def test_an_outage_goes_on_after_a_reboot_in_its_middle(node):
    """The copy after the reboot would have a minute for its first check."""
    database, checked = node.dir / "database", node.dir / "checked"
    database.touch()
    check = ["--name", "billing", "--check", f"test -e {database} && touch {checked}", "--check-interval", "100ms"]
    with Exec(node, "sleep", "600", options=check) as job:
        wait_until(checked.exists, 30, "the check has passed")
        database.unlink()
        job.wait(30)
    with Exec(node, "sleep", "600", options=check):
        first = await_past(node, "application_down", has_ended=False)
        node.stop()
    with Exec(node.start(), "sleep", "600", options=check):
        await_past(node, "application_down", has_ended=False)
        outage, = past(node, "application_down")
        assert abs(outage["since_ms"] - first["since_ms"]) < 2000


@pytest.mark.smoke
def test_a_problem_whose_end_a_member_has_missed(brisk):
    leader = brisk.leader()
    witness, absent = brisk.others(leader)
    absent.kill()
    await_past(witness, "member_silent", has_ended=False)
    absent.start()
    seen = await_past(witness, "member_silent", has_ended=True)
    leader.kill()
    await_saved(witness, f"n{leader.id} ")
    witness.kill()
    brisk.leader(among=[leader.start(), absent])
    first, second = past(witness.start(), "member_silent")[:2]
    assert first == seen and not first["end_unseen"]
    assert (second["end_unseen"], second["subject"]) == (True, f"n{leader.id}")
    assert f"member_silent of n{leader.id} lasted for at least " in timeline(witness)


def test_a_hidden_lock_has_no_name_in_the_history(make_cluster):
    node = make_cluster(1, options={**CALM, "http.show_locks": "no"}).formed()[1]
    noted(node, "payroll", SERVICE, outside=True)
    wait_until(lambda: node.status()["abandoned_locks"], 30, "it has a note")
    node.ok("pause", "payroll", "--stop")
    assert await_past(node, "lock_paused", has_ended=False)["subject"] == "payroll"
    for path in ("/v1/history", "/v1/overview"):
        answer = node.get(path)
        assert [each["subject"] for each in answer.obj["past_problems"]] == [None] and "payroll" not in answer.text


def test_a_sound_cluster_has_no_past_and_writes_none(brisk):
    brisk.settled()
    for node in brisk:
        assert node.ok("history", "--all")["past_problems"] == []
    brisk[1].stop()
    assert not (brisk[1].data / MEMO).exists()


def test_a_damaged_file_costs_only_that_history(single):
    node = single[1]
    node.ok("undrain")
    node.stop()
    (node.data / MEMO).write_bytes(b"\xff" * 100)
    history = node.start().ok("history", "--all")
    assert history["orders"] == [] and history["changes"][1]["cause"] == "formation"
    assert f"{MEMO} is incomplete" in node.log_text()


def test_all_is_not_for_a_lock(single):
    done = single[1].run("history", "--all", "--lock", "db", text=True)
    assert done.returncode == 2 and "cannot be used with --lock" in done.stderr
