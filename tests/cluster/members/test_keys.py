"""Commands about many keys: export, import, del --prefix."""
import concurrent.futures
import gzip
import json
import os
import select
import socket
import subprocess

import pytest
from gateway import Client, b64
from harness import CALM, RAFTCTL, SLOWDOWN
from offline import data_of
from releases import use_build

VALUE_MAX = 1024 * 1024
HEAD_OF_0_9 = (b"# KEY, a tab, VALUE. \\n is a newline, \\t a tab, \\\\ a backslash, \\xHH any byte.\n"
               b'# Quotes around a text are removed; "" is an empty one. For `raftctl import`.\n')


def value_of(node, key):
    done = node.run("get", key)
    assert done.returncode == 0, done.stderr
    return done.stdout


@pytest.mark.smoke
def test_what_was_exported_is_imported_again(trio):
    """Any bytes, large values, and more keys than one answer holds."""
    node = trio.others(trio.leader())[0]
    values = {"app/empty": b"", "app/quotes": b'""', "app/bytes": bytes(range(256)),
              "app/large": bytes(range(256)) * 4096,
              "app/text": " two\n\tlines \\ ".encode(), "app/gr\u00fcn #1": "\u00e4".encode(), "#x": b"# y"}
    assert len(values["app/large"]) == VALUE_MAX
    for key, value in values.items():
        assert node.run("put", "--", key, "-", stdin=value).returncode == 0
    many = "".join(f"put many/{i:04} {i}\n" for i in range(2500)).encode()
    assert node.run("batch", stdin=many, timeout="60s").returncode == 0
    exported = node.run("export", timeout="60s")
    assert exported.returncode == 0 and not exported.stderr
    assert node.ok("del", "many/", "--prefix", timeout="60s")["deleted"] == 2500
    assert node.ok("del", "--prefix", "app/")["deleted"] == 6 and node.ok("del", "#x")["deleted"] == 1
    assert node.ok("list")["kvs"] == []
    done = node.run("import", stdin=exported.stdout, timeout="60s", text=True)
    assert done.returncode == 0 and done.stdout.startswith("imported 2507, revision "), done
    assert {key: value_of(node, key) for key in values} == values
    assert node.run("export", timeout="60s").stdout == exported.stdout
    some = node.run("export", "many/249").stdout.decode().splitlines()
    assert [x for x in some if x[0] != "#"] == [f"many/249{i}\t249{i}" for i in range(10)]


def test_import_of_a_text_edited_by_hand(single):
    text = "\ufeff# limits\r\n\r\napp/limit\t\t20\r\n  app/name\t n 1  \r\napp/none\t\r\napp/limit\t30"
    assert single[1].ok("import", stdin=text.encode())["imported"] == 4
    assert single[1].run("list").stdout == b"app/limit\t30\napp/name\tn 1\napp/none\t\n"


def test_import_refuses_titles_and_a_third_column(single):
    node = single[1]
    for text, what in [(b"# limits\r\nKey\tValue\r\na\t1\r\n", "line 2: 'Key' and 'Value' are the titles of columns"),
                       (b"a\t1\t\r\nb\t2\tsince May\r\n", "line 2: it has a third column")]:
        answer = node.ctl("import", stdin=text)
        assert answer.code == 1 and what in answer.message and node.ok("list")["kvs"] == []
    assert node.ok("import", stdin=b'a\t\t1\t\nkey\tvalue\nb\t"1\t2"\nc\t1\\t2\n')["imported"] == 4
    for export in (node.run("export", "key").stdout, HEAD_OF_0_9 + b"key\tvalue\n"):
        assert node.ok("import", stdin=export)["imported"] == 1, "an export has no titles"


def test_import_refuses_an_export_that_was_cut(single):
    node = single[1]
    node.ok("import", stdin="limit\t1000000\nzone\tgr\u00fcn\n".encode())
    whole = node.run("export").stdout
    node.ok("import", stdin=b"limit\told\nzone\told\n")
    in_value = whole[:whole.index(b"1000000") + 2]
    cuts = [whole[:size] for size in range(whole.index(b"limit"), len(whole) - 1)]
    for text in (in_value, whole[:30], *cuts, cuts[0] + whole, whole + in_value):
        answer = node.ctl("import", "--force", stdin=text)
        assert answer.code == 1 and "is incomplete" in answer.message, text
    assert node.ctl("import", stdin=in_value + whole).code == 1
    assert data_of(node) == {"limit": "old", "zone": "old"}
    for text, count in ((whole[:-1], 2), (whole.replace(b"\n", b"\r\n"), 2), (whole + whole, 4),
                        (whole + b"added\t1\n", 3), (HEAD_OF_0_9 + b"limit\t1000000\n", 1)):
        assert node.ok("import", stdin=text)["imported"] == count


@pytest.mark.parametrize("words", [["export"], ["--json", "export"], ["backup", "-"]], ids=" ".join)
@pytest.mark.parametrize(("before", "after"), [(0o644, 0o600), (0o666, 0o600), (0o640, 0o640)], ids=oct)
def test_other_users_cannot_read_a_redirected_copy(single, tmp_path, words, before, after):
    single[1].ok("put", "password", "secret")
    with (tmp_path / "copy").open("wb") as file:
        os.fchmod(file.fileno(), before)
        subprocess.run(single[1].command(*words, as_json=False), stdout=file, check=True)
    assert b"secret" in (tmp_path / "copy").read_bytes() and (tmp_path / "copy").stat().st_mode & 0o777 == after


def test_a_mistake_prevents_the_whole_import(single):
    node = single[1]
    for text, what in [("a\t1\nb 2\n", "line 2: no tab after the key"), ("a\t1\n\nb\tC:\\dir", "line 3: a backslash"),
                       ("a\t1\n" + "k" * 4097 + "\t1", "line 2: a key has 1 to 4096 bytes"),
                       ("a\t" + "v" * (VALUE_MAX + 1), "line 1: a value has at most 1 MiB")]:
        answer = node.ctl("import", stdin=text.encode())
        assert answer.code == 1 and what in answer.message and "nothing was imported" in answer.message, answer
    for data, what in [("a\t1\n".encode("utf-16"), "line 1: the text is UTF-16"),
                       ('{"kvs":[]}'.encode("utf-16-le"), "line 1: the text is UTF-16"),
                       (b"a\t1\nb\tcaf\xe9\n", "line 2: found bytes that are not UTF-8"),
                       (b"a\t1\rb\t2\r", "line 1: found a carriage return"),
                       (b"a\t1\r" * 2000000, "line 1: found a carriage return")]:
        answer = node.ctl("import", "--force", stdin=data)
        assert answer.code == 1 and what in answer.message and "compressed" not in answer.message, answer
    assert "compressed file" in node.ctl("import", stdin=gzip.compress(b"a\t1\n")).message
    assert node.ok("list")["kvs"] == []


@pytest.mark.parametrize("text, what, count", [
    (b"", "standard input is empty", 0), (b"\n", "standard input is empty", 0),
    (b'{"key":"YXBwL2E=","value":"MjA=","create_revision":2,"mod_revision":2,"version":1}', "could be base64", 1)])
def test_import_of_doubtful_input_needs_force(single, text, what, count):
    node = single[1]
    refused = node.ctl("import", stdin=text)
    assert refused.code == 1 and what in refused.message and "--force" in refused.message, refused
    assert node.ok("list")["kvs"] == []
    assert node.ok("import", "--force", stdin=text)["imported"] == count


def test_import_of_our_own_json(single):
    node, file = single[1], single.dir / "keys.json"
    values = {"name": b"MQ==", "empty": b"", "binary": b"\0\xff\n"}
    for key, value in values.items():
        node.ok("put", f"a/{key}", "-", stdin=value)
    node.ok("put", "a/leased", "1", "--ttl", "1h")
    for text in [node.run("--json", *words).stdout for words in (["list"], ["export", "--leased"])]:
        node.ok("del", "--prefix", "a/")
        file.write_bytes(text)
        done = node.run("import", file, text=True)
        assert done.stdout.startswith("imported 3, ")
        assert "skipped 1 key with a lease or of a lock: a/leased." in done.stderr
        assert {key: value_of(node, f"a/{key}") for key in values} == values and len(node.ok("list")["kvs"]) == 3
    assert node.ok("import", "-", stdin=file.read_bytes())["imported"] == 3
    assert "cannot read /nonexistent: No such file" in node.ctl("import", "/nonexistent").message
    assert "/dev/null is empty" in node.ctl("import", "/dev/null").message
    assert "--keys-only" in node.ctl("import", stdin=node.run("--json", "list", "--keys-only").stdout).message


def test_import_of_what_does_not_fit(make_cluster):
    node = make_cluster(1, options={"storage.state_max_bytes": "8K"}).formed()[1]
    text = f"a\t1\n{'k' * 4097}\t1\nb\t{'v' * 5000}\n".encode()
    assert node.ctl("import", stdin=text).code == 1
    full = node.ctl("import", stdin=b"".join(b"k%d\t1\n" % i for i in range(100)))
    assert full.error == "no_space" and "nothing was imported" in full.message and node.ok("list")["kvs"] == []
    done = node.run("import", "--force", "-q", stdin=text, text=True)
    assert done.stdout.startswith("imported 2, ")
    assert "skipped line 2: a key has 1 to 4096 bytes, not 4097" in done.stderr
    assert node.ok("import", stdin=b"b\t" + b"w" * 5001)["imported"] == 1, "a value that is replaced frees its space"


TOO_LARGE = "too large for storage.state_max_bytes, which is 8388608"
LISTED_KEYS = """seq -f '{"key":"%08.0f","value":"MQ=="},' 10000000 inf"""


@pytest.mark.parametrize("source, words, options", [
    ("seq -f '%.0f\t1' inf", TOO_LARGE, ""),
    ("seq -f '%.0f\t1' inf", TOO_LARGE, "--force"),
    ("""seq -f '{"key":"%.0f","value":"1","mod_revision":1}' inf""", TOO_LARGE, ""),
    (f"""echo '[{{"header":{{}},"kvs":['; {LISTED_KEYS}""", TOO_LARGE, "--force"),
    (f"""echo '{{"kvs":['; {LISTED_KEYS}""", TOO_LARGE, ""),
    ("yes | tr -d '\n'", "line 1: it has more than 6316032 bytes", ""),
    ("yes | tr -d '\n'", TOO_LARGE, "--force"),
    ("""printf '{"key":"'; yes | tr -d '\n'""", TOO_LARGE, "--force"),
    ("cat /dev/zero", "NUL byte", "")],
    ids=["keys", "forced keys", "json", "list", "unknown list", "line", "forced line", "forced string", "zeros"])
def test_import_refuses_an_endless_input(make_cluster, source, words, options):
    node = make_cluster(1, options={"storage.state_max_bytes": "8M"}).formed()[1]
    size = "90M" if "yes" in source else "20M"  # `head` protects the machine
    script = f'{{ {source}; }} | head -c {size} | "$@" {options}; echo "${{PIPESTATUS[@]: -2}}"'
    done = node.run("import", prefix=("bash", "-c", script, "bash"), text=True)
    assert done.stderr.startswith("raftctl: import: ") and words in done.stderr
    assert done.stdout.split() == ["141", "1"] and node.ok("list")["kvs"] == []


@pytest.mark.parametrize("start, line", [("", 1), ("a\\t1\\nb\\t", 2), ("[", 1),
                                         ('{\\n"key": "', 2)], ids=["text", "value", "bracket", "json"])
def test_import_refuses_an_endless_line_whatever_the_quota(single, start, line):
    script = f"""{{ printf '{start}'; yes | tr -d '\\n'; }} | head -c 20M | "$@"; echo "${{PIPESTATUS[@]: -2}}" """
    done = single[1].run("import", prefix=("bash", "-c", script, "bash"), text=True)
    assert f"line {line}: it has more than 6316032 bytes" in done.stderr and done.stdout.split() == ["141", "1"]


def test_import_takes_the_longest_line_of_a_key(single):
    assert single[1].ok("import", stdin=b"\\x01" * 480 + b"\t" + b"\\x01" * VALUE_MAX)["imported"] == 1


@pytest.mark.no_sanitizer("it needs more memory than the limit")
def test_import_by_force_skips_a_long_line_without_storing_it(single):
    script = r"""{ printf 'a\t1\nb\t'; yes | tr -d '\n' | head -c 200M; printf '\nc\t3\n'; } |
        prlimit --data=100000000 "$@" """
    done = single[1].run("import", "--force", prefix=("bash", "-c", script, "bash"), text=True)
    assert done.returncode == 0 and done.stderr.count("skipped line") == 1 and "skipped line 2: " in done.stderr
    assert [kv["key"] for kv in single[1].ok("list")["kvs"]] == ["a", "c"]


@pytest.mark.parametrize("end", [b"\n", b"\r\n"])
def test_import_counts_only_the_keys_that_it_keeps(make_cluster, end):
    """Each line needs far more memory than its text. The lines cross the steps in which the input is read."""
    node = make_cluster(1, options={"storage.state_max_bytes": "1M"}).formed()[1]
    lines = [b"\xef\xbb\xbfb\t1", *[b"a\t12", b"", b"#"] * 1000000, b"a\tlast"]
    assert node.ok("import", stdin=end.join(lines))["imported"] == 1000002
    assert [(kv["key"], kv["value"]) for kv in node.ok("list")["kvs"]] == [("a", "last"), ("b", "1")]
    done = node.run("import", stdin=end.join([*lines, b"no tab"]))
    assert done.returncode == 1 and b"line 3000003: no tab" in done.stderr
    done = node.run("import", stdin=end.join(b"%d\t1" % n for n in range(1000000)))
    assert done.returncode == 1 and b"too large for storage.state_max_bytes" in done.stderr


def test_import_takes_json_that_is_far_larger_than_its_keys(make_cluster):
    """Blanks, repeated keys and keys with a lease need no space. The keys cross the chunks of the input."""
    node = make_cluster(1, options={"storage.state_max_bytes": "1M"}).formed()[1]
    kvs = [{"key": f"k{n}" if n % 2 else "a", "value": f"{n:>300000}", "lease": str(n % 2)} for n in range(50)]
    document = json.dumps({"revision": 1, "kvs": kvs}).encode() + b" " * (60 << 20)
    answer = node.ok("import", stdin=document)
    assert (answer["imported"], answer["skipped"], node.ok("get", "a")["value"]) == (25, 25, kvs[48]["value"])


def test_a_list_above_the_size_of_a_reply(single):
    """JSON writes each of these bytes as six, so two of the large values exceed a reply. On a busy machine, a reply
    of megabytes can take longer than raftctl's default timeout."""
    node, timeout = single[1], f"{60 * SLOWDOWN:g}s"
    values = {**{f"a/{i:04}": "v" for i in range(1500)}, **{f"b/{i}": "\1" * (VALUE_MAX * 2 // 3) for i in range(3)}}
    node.ok("import", stdin="".join(f"{key}\t{value}\n" for key, value in values.items()).encode())
    listed = node.ok("list", timeout=timeout)
    assert [(kv["key"], kv["value"]) for kv in listed["kvs"]] == list(values.items())
    assert list(listed) == ["revision", "kvs", "more"] and not listed["more"]
    part = node.ok("list", "--from", "a/0100", "--limit", "1402", timeout=timeout)
    assert [kv["key"] for kv in part["kvs"]] == list(values)[100:-1] and (part["more"], part["next"]) == (True, "b/2")
    for words in (["list"], ["--json", "export"]):
        assert node.run(*words, "b/", timeout=timeout).stdout.count(b"\n") == 3


def test_del_prefix(single):
    node = single[1]
    lines = b"put a/1 x\nput a/2 x\nput b x\ndel --prefix a/\ndel a/ --prefix\ndel --prefix ''\nlist\n"
    done = node.run("batch", stdin=lines)
    answers = [json.loads(x) for x in done.stdout.splitlines()]
    assert done.returncode == 1
    assert answers[3] == {"deleted": 2, "revision": 6} and answers[4] == {"deleted": 0, "revision": 6}
    assert "every key" in answers[5]["error"]["message"]
    assert [kv["key"] for kv in answers[6]["kvs"]] == ["b"]
    assert node.run("del", "b", "--prefix").stdout == b"deleted 1, revision 7\n"
    assert node.run("del", "b", "--prefix", "--if-revision", "3").returncode == 2


def test_export_and_import_leave_leases_alone(api_node):
    node = api_node
    with Client(node.api) as client:
        holder = client.ok("/v1/locks/app/mail?ttl=1h")
    lease = node.ok("put", "app/ttl", "1", "--ttl", "1h")["lease"]
    node.ok("put", "app/t", "2")
    leased = [kv for kv in node.ok("list")["kvs"] if "lease" in kv]
    plain, whole = node.run("export", "app/"), node.run("export", "app/", "--leased")
    assert plain.stdout.splitlines()[2:-1] == [b"app/t\t2"] and b"left out 2 keys with a lease" in plain.stderr
    assert len(node.run("export", "--json").stdout.splitlines()) == 1 and not whole.stderr
    as_of_release_0_2 = b"".join(x for x in whole.stdout.splitlines(True) if not x.startswith(b"# lease"))
    for text in (whole.stdout, as_of_release_0_2):
        done = node.run("import", stdin=text)
        assert done.stdout.startswith(b"imported 1, ") and b"skipped 2 keys" in done.stderr, done
        assert [kv for kv in node.ok("list")["kvs"] if "lease" in kv] == leased

    for ended in (holder["lease"], lease):
        node.ok("remove-lease", ended, "--force")
    assert node.ok("import", stdin=whole.stdout)["skipped"] == 1
    assert node.run("list").stdout == b"app/t\t2\napp/ttl\t1\n", "no key blocks an election"


def run_relayed(node, words, before_request):
    """Runs raftctl through a socket of this test, which calls `before_request` with the bytes of each request."""
    path = node.dir / "relay"
    path.unlink(missing_ok=True)
    with socket.create_server(str(path), family=socket.AF_UNIX) as listener, socket.socket(socket.AF_UNIX) as raftd, \
            concurrent.futures.ThreadPoolExecutor() as pool:
        done = pool.submit(subprocess.run, [RAFTCTL, "-s", path, "--timeout", f"{60 * SLOWDOWN:g}s", *words],
                           capture_output=True, timeout=300 * SLOWDOWN, check=False)
        listener.settimeout(30 * SLOWDOWN)
        raftd.connect(str(node.sock))
        with listener.accept()[0] as client:
            while data := (sender := select.select([client, raftd], [], [], 60 * SLOWDOWN)[0][0]).recv(1 << 20):
                if sender is client:
                    before_request(data)
                (raftd if sender is client else client).sendall(data)
        return done.result()


def test_a_key_that_gets_a_lease_during_an_import_keeps_it(single, tmp_path):
    node, leases = single[1], []

    def write_before_the_puts(request):
        if b"put" in request and not leases:
            leases.append(node.ok("put", "leased", "old", "--ttl", "1h")["lease"])
            node.ok("put", "changed", "old")
    (tmp_path / "text").write_text("leased\tnew\nchanged\tnew\n")
    done = run_relayed(node, ["--json", "import", tmp_path / "text"], write_before_the_puts)
    assert json.loads(done.stdout) == {"imported": 1, "skipped": 1, "revision": node.ok("list")["revision"]}
    assert [(kv["value"], kv.get("lease")) for kv in node.ok("list")["kvs"]] == [("new", None), ("old", leases[0])]


def fill_between_two_ends(node, is_large):
    """Stores the key a, and enough keys for several pages. Returns a function that moves a to z, or back, in one
    transaction. JSON writes each byte of a large value as six, so these exceed one reply."""
    values = {"a": "moves", **{f"m/{i:04}": "v" for i in range(1500)},
              **{f"n/{i}": "\1" * (VALUE_MAX * 2 // 3) for i in range(2 * is_large)}}
    node.ok("import", stdin="".join(f"{key}\t{value}\n" for key, value in values.items()).encode())
    ends = ["a", "z"]

    def move(_):
        with Client(node.api) as client:
            client.ok("kv/txn", {"success": [{"request_delete_range": {"key": b64(ends[0])}},
                                             {"request_put": {"key": b64(ends[1]), "value": b64("moves")}}]})
        ends.reverse()
    return move


def after_the_first_page(act):
    """For run_relayed(). Only the request for a later page names a key, and `act` runs before the first of these."""
    calls = []

    def before_request(request):
        if b"m/" in request and not calls:
            calls.append(act(request))
    return before_request


@pytest.mark.parametrize(("command", "is_large"), [("export", False), ("export", True), ("list", True)])
def test_all_pages_are_of_one_revision(api_node, command, is_large):
    move = fill_between_two_ends(api_node, is_large)
    done = run_relayed(api_node, [command], after_the_first_page(move))
    lines = [line for line in done.stdout.splitlines() if not line.startswith(b"#")]
    assert done.returncode == 0 and not done.stderr
    assert [line for line in lines if line.endswith(b"moves")] == [b"a\tmoves"] and len(lines) == 1501 + 2 * is_large


def test_a_revision_that_is_compacted_fails_an_export_but_not_a_list(make_cluster):
    node = make_cluster(1, api=True, options={**CALM, "storage.history_bytes": "64K"}).formed()[1]
    fill_between_two_ends(node, True)

    def overflow_the_history(_):
        for _ in range(4):
            node.ok("put", "big", "v" * 60000)
        node.ok("del", "big")
    done = run_relayed(node, ["export"], after_the_first_page(overflow_the_history))
    assert done.returncode == 1 and b"raftctl backup" in done.stderr and done.stdout == b""
    done = run_relayed(node, ["list"], after_the_first_page(overflow_the_history))
    assert done.returncode == 0 and b"only the first 1000 keys" in done.stderr and done.stdout.count(b"\n") == 1503


def test_http_lists_an_earlier_revision(api_node):
    first = [api_node.ok("put", key, "old")["revision"] for key in ("a", "p/1", "p/2", "p/3", "q")][-1]
    api_node.ok("del", "p/2")
    api_node.ok("put", "p/3", "new")
    api_node.ok("put", "p/0", "new")
    with Client(api_node.api) as client:
        def page(query):
            found = client.call(f"/v1/keys?revision={first}&{query}", method="GET").obj
            assert found["revision"] == first and all(kv["value"] == "old" for kv in found["kvs"])
            return [kv["key"] for kv in found["kvs"]], found.get("next")
        assert page("prefix=p/&limit=1") == (["p/1"], "p/2")
        assert page("prefix=p/&from=p/2") == (["p/2", "p/3"], None) and page("prefix=p/&from=r") == ([], None)
        assert page("prefix=") == (["a", "p/1", "p/2", "p/3", "q"], None)
        assert client.call(f"/v1/keys?revision={first + 100}", method="GET").obj["error"]["code"] == "future_revision"


def test_a_put_says_that_it_takes_a_lease(single):
    node = single[1]
    lease = node.ok("add-lease", "--ttl", "1h")["lease"]
    for key, note in (("k", "is permanent now"), (f"mail/{lease}", "no longer holds")):
        assert [node.run("put", key, "v", "--lease", lease).stderr for _ in range(2)] == [b"", b""]
        assert note in node.run("put", key, "v", "--force", text=True).stderr
    node.ok("put", "k", "v", "--lease", lease)
    assert json.loads(node.run("batch", stdin=b"put k 1\n").stdout)["previous_lease"] == lease


@pytest.mark.upgrade
def test_this_raftctl_with_the_previous_raftd(make_cluster, old):
    cluster = make_cluster(1, api=True, options=CALM)
    use_build(cluster, old)
    node = cluster.formed()[1]
    move = fill_between_two_ends(node, True)
    done = run_relayed(node, ["export"], after_the_first_page(move))
    assert done.returncode == 0 and done.stdout.count(b"\t") == 1503
    assert [line for line in done.stdout.splitlines() if line.endswith(b"moves")] == [b"a\tmoves"]
    with Client(node.api) as client:
        lease = client.ok("/v1/locks/db?ttl=1h")["lease"]
    assert b"skipped 1 key" in node.run("del", "--prefix", "db/", program=RAFTCTL).stderr
    refused = node.run("remove-lease", lease, program=RAFTCTL)
    assert refused.returncode != 0 and b"--force" in refused.stderr
    assert node.ok("holder", "db")["lease"] == lease


@pytest.mark.parametrize("before, after", [(0o644, 0o600), (0o640, 0o640)])
def test_new_user_writes_to_no_public_file(tmp_path, before, after):
    users = tmp_path / "users"
    with users.open("a") as file:
        users.chmod(before)
        subprocess.run([RAFTCTL, "new-user", "ann"], stdout=file, check=True)
    assert users.stat().st_mode & 0o777 == after and users.read_text().startswith("ann")
