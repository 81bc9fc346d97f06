"""embed.py HTML CSS JS OUTPUT - makes one page of three files, and writes it as C with its policy."""
import base64
import hashlib
import pathlib
import sys


def source(text: str) -> str:
    return f"'sha256-{base64.b64encode(hashlib.sha256(text.encode()).digest()).decode()}'"


def main(paths: list[pathlib.Path]) -> None:
    html, style, script = (path.read_text(encoding="utf-8") for path in paths[:3])
    page = html.format(style=style, script=script).encode() + b"\0"
    policy = (f"default-src 'none'; script-src {source(script)}; style-src {source(style)}; connect-src 'self'; "
              "img-src data:; base-uri 'none'; form-action 'none'; frame-ancestors 'none'; "
              "require-trusted-types-for 'script'")
    rows = ",\n".join(",".join(map(str, page[at:at + 32])) for at in range(0, len(page), 32))
    paths[3].write_text(f'#include "ports/monitor/internal.h"\nconst char monitor_page_policy[] = "{policy}";\n'
                        f"const unsigned char monitor_page[] = {{\n{rows}}};\n", encoding="ascii")


if __name__ == "__main__":
    main([pathlib.Path(word) for word in sys.argv[1:]])
