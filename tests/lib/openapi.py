"""Compares the answers of a port with its /v1/openapi.json, and notes which parts of that document they had."""
import base64
import http.client
import json
import re
import time
import urllib.parse
from collections.abc import Iterator
from typing import Any

from harness import SLOWDOWN

Json = dict[str, Any]
Seen = set[tuple[str, ...]]
TYPES = {"integer": int, "string": str, "boolean": bool, "array": list, "object": dict}


class Mismatch(AssertionError):
    pass


def require(condition: object, what: str) -> None:
    if not condition:
        raise Mismatch(what)


def fields_in(part: Any) -> Iterator[tuple[str, ...]]:
    """A field that several schemas share counts once: it has one name and one description."""
    if isinstance(part, dict):
        yield from ((name, field["description"]) for name, field in part.get("properties", {}).items())
    if isinstance(part, (dict, list)):
        for inner in part.values() if isinstance(part, dict) else part:
            yield from fields_in(inner)


class Port:
    def __init__(self, address: str) -> None:
        self.address = address
        self.headers: dict[str, str] = {}
        self.connections: list[http.client.HTTPConnection] = []
        self.seen: Seen = set()
        self.document = json.load(self.send("GET", "/v1/openapi.json", b"", {}))
        self.operations = {operation["operationId"]: (verb.upper(), path, operation)
                           for path, verbs in self.document["paths"].items() for verb, operation in verbs.items()}

    def close(self) -> None:
        """Ends its streams."""
        while self.connections:
            self.connections.pop().close()

    def resolved(self, part: Json) -> Json:
        if "$ref" not in part:
            return part
        section, name = part["$ref"].removeprefix("#/components/").split("/")
        return dict(self.document["components"][section][name])

    # ---- Values ----

    def check(self, schema: Json, value: Any, where: str) -> Seen:
        """Stricter than the schema: an object has no other fields. Returns the fields that the value has."""
        schema = self.resolved(schema)
        if choices := schema.get("anyOf") or schema.get("oneOf") or schema.get("allOf"):
            return self.check_any(choices, value, where)
        if value is None:
            require(schema.get("nullable"), f"{where} is null")
            return set()
        require(type(value) is TYPES[schema["type"]] and value in schema.get("enum", [value]), f"{where} is {value!r}")
        if schema.get("format") == "byte":
            base64.b64decode(value, validate=True)
        if isinstance(value, list):
            return set().union(*(self.check(schema["items"], item, f"{where}[]") for item in value))
        return self.check_object(schema, value, where) if isinstance(value, dict) else set()

    def check_any(self, choices: list[Json], value: Any, where: str) -> Seen:
        reasons = []
        for choice in choices:
            try:
                return self.check(choice, value, where)
            except Mismatch as reason:
                reasons.append(str(reason))
        raise Mismatch("; or ".join(reasons))

    def check_object(self, schema: Json, value: Json, where: str) -> Seen:
        seen: Seen = set()
        for name in schema.get("required", []):
            require(name in value, f"{where} lacks {name}")
        for name, inner in value.items():
            if field := schema.get("properties", {}).get(name):
                seen |= {(name, field["description"])} | self.check(field, inner, f"{where}.{name}")
            elif (others := schema.get("additionalProperties", {})) is not True:
                require(others, f"{where}.{name} is not described: add it to a table in daemon/ports/openapi")
                self.check(others, inner, f"{where}.{name}")
        return seen

    # ---- Requests ----

    def send(self, verb: str, path: str, body: bytes, headers: dict[str, str]) -> http.client.HTTPResponse:
        self.connections.append(http.client.HTTPConnection(self.address, timeout=30 * SLOWDOWN))
        self.connections[-1].request(verb, path, body or None, {**self.headers, **headers})
        return self.connections[-1].getresponse()

    def ask(self, operation_id: str, status: int = 200, body: bytes = b"", headers: dict[str, str] | None = None,
            **given: Any) -> Any:
        """Makes the request as a generated client does. Returns the JSON, the bytes, or an iterator over a stream."""
        verb, path, operation = self.operations[operation_id]
        headers, query = headers or {}, dict(given)
        if argument := re.search(r"\{(\w+)\}", path):
            path = path.replace(argument[0], urllib.parse.quote(query.pop(argument[1]), safe=""))
        query = {name: str(value).lower() if isinstance(value, bool) else value for name, value in query.items()}
        response = self.send(verb, f"{path}?{urllib.parse.urlencode(query)}", body, headers)
        assert response.status == status, (operation_id, given, response.status, response.read1())
        if status != 400:
            self.note_request(operation, given, headers, body)
        return self.check_response(operation_id, self.resolved(operation["responses"][str(status)]), response)

    def note_request(self, operation: Json, given: Json, headers: dict[str, str], body: bytes) -> None:
        parameters = {parameter["name"]: parameter for parameter in operation["parameters"]}
        assert {name for name, parameter in parameters.items() if parameter.get("required")} <= given.keys()
        assert not body or "requestBody" in operation
        for name, value in given.items():
            self.check(parameters[name]["schema"], "" if isinstance(value, bytes) else value, name)
        self.seen |= {(operation["operationId"], name) for name in (*given, *headers)}

    def check_response(self, operation_id: str, described: Json, response: http.client.HTTPResponse) -> Any:
        kind = response.getheader("Content-Type", "").partition(";")[0]
        content = described.get("content", {"": {}})
        assert kind in content, (operation_id, kind)
        assert response.status >= 400 or ("ETag" in response.headers) == ("ETag" in described.get("headers", {}))
        self.seen.add((operation_id, str(response.status), kind))
        if kind in ("application/x-ndjson", "text/event-stream"):
            return self.lines(operation_id, content, response)
        data = response.read()
        self.connections.pop().close()
        if kind != "application/json":
            return data
        answer = json.loads(data)
        self.seen |= self.check(content[kind]["schema"], answer, operation_id)
        assert "error" not in answer or f"`{answer['error']['code']}`" in described["description"], answer
        return answer

    def lines(self, operation_id: str, content: Json, response: http.client.HTTPResponse) -> Iterator[Json]:
        deadline = time.monotonic() + 30 * SLOWDOWN  # heartbeats defeat the timeout of the socket
        for line in map(bytes.decode, response):
            assert time.monotonic() < deadline, f"the stream of {operation_id} lacks what the test waits for"
            if line.startswith("event: "):
                assert f"`{line.split()[1]}`" in content["text/event-stream"]["schema"]["description"], line
            elif line.startswith(("{", 'data: {"')):
                answer = json.loads(line.removeprefix("data: "))
                self.seen |= self.check(content["application/x-ndjson"]["schema"], answer, operation_id)
                yield answer

    def unseen(self) -> Seen:
        """The fields, parameters, statuses and media types that no request or answer has had."""
        described = set(fields_in(self.document["components"]["schemas"]))
        for name, (_, _, operation) in self.operations.items():
            described |= {(name, parameter["name"]) for parameter in operation["parameters"]}
            described |= {(name, status, kind) for status, response in operation["responses"].items()
                          for kind in self.resolved(response).get("content", [""]) if status != "default"}
        return described - self.seen
