"""The page in headless Chromium, which can reach only loopback addresses."""
import contextlib
import json
import re
from collections.abc import Iterator
from typing import Any

from harness import wait_until
from selenium import webdriver
from selenium.webdriver.chrome.service import Service

ARGUMENTS = ["--headless=new", "--no-sandbox", "--disable-gpu", "--disable-dev-shm-usage", "--no-proxy-server",
             "--disable-background-networking", "--disable-component-update", "--window-size=1200,1200",
             "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.*"]


class Browser:
    def __init__(self) -> None:
        options = webdriver.ChromeOptions()
        for argument in ARGUMENTS:
            options.add_argument(argument)
        options.accept_insecure_certs = True
        options.set_capability("goog:loggingPrefs", {"browser": "ALL", "performance": "ALL"})
        self.driver = webdriver.Chrome(service=Service("/usr/bin/chromedriver"), options=options)

    def close(self) -> None:
        self.driver.quit()

    def run(self, script: str, *arguments: object) -> Any:
        return self.driver.execute_script(script, *arguments)

    def text(self, selector: str) -> str:
        """The text of the first such element; "" if it is missing or hidden."""
        return self.run("const e = document.querySelector(arguments[0]);"
                        "return e?.checkVisibility() ? e.innerText : ''", selector)

    def shows(self, selector: str, pattern: str) -> None:
        wait_until(lambda: re.search(pattern, self.text(selector)), 60, f"{selector} shows {pattern}")

    def emulate(self, width: int, height: int, scheme: str = "light") -> None:
        self.driver.execute_cdp_cmd("Emulation.setDeviceMetricsOverride",
                                    {"width": width, "height": height, "deviceScaleFactor": 1, "mobile": False})
        self.driver.execute_cdp_cmd("Emulation.setEmulatedMedia",
                                    {"features": [{"name": "prefers-color-scheme", "value": scheme}]})

    def requests(self) -> set[str]:
        """The URLs since the last call, without those that Chromium answers itself."""
        events = (json.loads(entry["message"])["message"] for entry in self.driver.get_log("performance"))
        urls = (event["params"]["request"]["url"] for event in events if event["method"] == "Network.requestWillBeSent")
        return {url for url in urls if not url.startswith(("data:", "chrome:"))}

    @contextlib.contextmanager
    def visit(self, url: str, requests_fail: bool = False) -> Iterator[None]:
        """At the end it checks the console and the requests. Chromium itself logs each request that fails."""
        self.requests()
        self.driver.get_log("browser")
        self.driver.get(url)
        try:
            self.shows("#verdict", ".")
            yield
            console = [e for e in self.driver.get_log("browser") if not (requests_fail and e["source"] == "network")]
            assert not console, console
            own = {f"{url.rstrip('/')}/v1/{path}" for path in ("watch?overview", "overview", "history")}
            others = {each.partition("?lock=")[0] for each in self.requests()} - own
            assert others == {url}, others
        finally:
            self.driver.get("about:blank")
