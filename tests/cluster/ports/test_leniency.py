"""Odd requests whose meaning is clear get their answer."""
import pytest
from api_port import exchange
from api_v1 import ask, status_of
from gateway import Client


@pytest.mark.smoke
@pytest.mark.parametrize("head", [
    "HTTP/1.1\r\nContent-Length: 2\r\nContent-Length: 2", "HTTP/1.1\r\nContent-Length:\t2\t",
    "HTTP/1.1 \r\nContent-Length: 2"], ids=["repeat", "tabs", "blank"])
def test_a_clear_length_is_taken(api_node, head):
    answer = exchange(api_node, f"PUT /v1/keys/k {head}\r\nConnection: close\r\n\r\nab".encode())
    assert int(answer.split()[1]) == 200
    assert ask(Client(api_node.api), "GET keys/k?raw").text == "ab"


def test_the_body_of_a_delete_may_repeat_its_query(api_node):
    request = "DELETE /v1/keys/none?if_revision=0"
    for body in ("if_revision=0", "a=b&if_revision=%30&c", '{"if_revision": 0}', '{"if_revision":"0","lock":null}'):
        assert status_of(api_node, request, "Host: localhost", body) == 200, body
    for body in ("if_revision=07", "if_revision=0&if_revision=7", '{"if_revision":0.5}', '{"lock":"null"}',
                 "lock=null", '{"if_revision":0,"fence":0}'):
        assert status_of(api_node, request, "Host: localhost", body) == 400, body


def test_only_checks_refuse_the_name_of_a_lock(api_node):
    for path in ("/", "/metrics", "/v1/status"):
        assert api_node.get(f"{path}?lock=a").status == 200, path
    for path in ("/leader", "/health/leader", "/v1/leader"):
        assert api_node.get(f"{path}?lock=a").status == 400, path
