#!/usr/bin/python3
"""weave.py - build mutants into the core; one of them at a time can be switched on.

usage: weave.py SOURCE OUTPUT     SOURCE is a file below daemon/
       weave.py --check           fail if the text of a mutant is no longer in its source
       weave.py --list            number, name and place of each mutant
       weave.py --tables          the names of the .toml files, for meson.build

A mutant is a small violation of one rule. The .toml files have the text in the source and its
replacement. Each text has to occur exactly once, so an outdated row is an error. An expression
becomes a choice, a statement becomes an if. The environment variable RAFT_MUTANT (a number, 0: none)
selects the mutant when the program starts. The product's own sources do not change.
"""
import pathlib
import sys
import tomllib

HERE = pathlib.Path(__file__).resolve().parent
DAEMON = HERE.parents[1] / "daemon"
TABLES = ("mutants.toml", "ability.toml", "attack.toml", "contest.toml", "early.toml", "hand-over.toml", "history.toml",
          "identity.toml", "lag.toml", "level-2.toml", "mesh.toml", "placement.toml", "planned.toml", "removal.toml",
          "spares.toml", "stopwatches.toml", "streams.toml", "successor.toml", "supervisor.toml", "truth.toml")


def mutants():
    """All of them, each with its number, from 1."""
    rows = [row for table in TABLES for row in tomllib.loads((HERE / table).read_text())["mutant"]]
    names = [row["name"] for row in rows]
    if len(set(names)) != len(names):
        sys.exit("weave.py: two mutants have one name")
    for row in rows:
        if not (DAEMON / row["file"]).exists():
            sys.exit(f"weave.py: {row['name']}: there is no daemon/{row['file']}")
    return [{**row, "number": i} for i, row in enumerate(rows, 1)]


def place(text, row):
    """The position of the mutant's text: (begin, end)."""
    before, _, rest = row["old"].strip("\n").rpartition("«")
    old, _, after = rest.partition("»")
    found = text.count(before + old + after)
    if found != 1:
        sys.exit(f"weave.py: {row['name']}: its text occurs {found} times in "
                 f"{row['file']}, not once:\n{before + old + after}")
    begin = text.index(before + old + after) + len(before)
    return begin, begin + len(old)


def choice(old, rows):
    """The C text that is `old` unless one of these mutants is switched on."""
    if rows[0].get("statement"):
        out = ""
        for row in rows:
            out += f"if (raft_mutant == {row['number']}) {{ {row['new']} }} else "
        return f"{out}{{ {old} }}"
    out = ""
    for row in rows:
        out += f"raft_mutant == {row['number']} ? ({row['new']}) : "
    return f"({out}({old}))"


def weave(source, output):
    path = pathlib.Path(source).resolve()
    name = str(path.relative_to(DAEMON))
    text = path.read_text()
    places = {}
    for row in mutants():
        if row["file"] == name:
            places.setdefault(place(text, row), []).append(row)
    end_before = 0
    out = f'extern int raft_mutant;\n#line 1 "{path}"\n'
    for (begin, end), rows in sorted(places.items()):
        if begin < end_before:
            sys.exit(f"weave.py: {rows[0]['name']}: its text overlaps with another mutant's")
        out += text[end_before:begin] + choice(text[begin:end], rows)
        end_before = end
    pathlib.Path(output).write_text(out + text[end_before:])


def main():
    if sys.argv[1:] == ["--list"]:
        for row in mutants():
            print(row["number"], row["name"], row["file"])
    elif sys.argv[1:] == ["--tables"]:
        print(*TABLES)
    elif sys.argv[1:] == ["--check"]:
        for row in mutants():
            place((DAEMON / row["file"]).read_text(), row)
    elif len(sys.argv) == 3:
        weave(*sys.argv[1:])
    else:
        sys.exit(__doc__)


if __name__ == "__main__":
    main()
