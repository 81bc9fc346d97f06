"""What the long campaigns share: one run on a cluster of its own, reported on the terminal."""


def say(text):
    print(text, flush=True)


def run_campaign(name, cluster, run, repeat=""):
    """`run()` returns an object with summary(). Exit status: 0 if all checks passed, 1 if one
    failed."""
    try:
        print(run().summary())
        cluster.close()
    except AssertionError as error:
        cluster.keep = True
        cluster.shut_down()
        cluster.print_logs(30)
        print(f"{name}: FAILED: {error}" + (f"\nrepeat: tests/campaigns/{name}.py {repeat}" if repeat else ""))
        return 1
    except KeyboardInterrupt:
        cluster.shut_down()
        cluster.remove()
        return 130
    print(f"{name}: ok")
    return 0
