"""test_helm.py: checks the chart with helm, against Kubernetes' schemas and against kofn, and then runs its pods.

KOFN_BIN is the program. Exit status 0 means passed and 77 skipped; a part that is left out is named.
"""
import base64
import concurrent.futures
import http.server
import json
import os
import pathlib
import re
import shlex
import shutil
import signal
import subprocess
import sys
import tempfile
import threading

import yaml

import pods
from client import Client, send, sign_in
from engine import Skip, run, say, wait

SOURCE = pathlib.Path(__file__).resolve().parents[2]
CHART, CACHE = SOURCE / "docker/helm", SOURCE / ".cache/helm"
KOFN = os.environ["KOFN_BIN"]
RELEASES = ("1.35", "1.36", "1.37")
KEY, SECRET = "KOFNROOT", "a$(b)'\"#{{secret"
LEAST = {"image": {"repository": "kofn"},
         "secrets": {"clusterSecret": "0123456789abcdef", "rootAccessKey": KEY, "rootSecretKey": SECRET}}
PLAIN = LEAST | {"config": {"server": {"allow_plain_basic": True}}}
MOST = {"image": {"repository": "example.com:5000/kofn", "tag": 20261225, "pullSecrets": ["pull"]},
        "secrets": {"existing": "mine"}, "tls": {"secret": "tls"}, "encryption": {"secret": "keys", "keys": [2026]},
        "drives": {"count": 2, "storageClass": "local"}, "pools": [{"name": "default", "k": 3, "m": 3}],
        "console": {"expose": True}, "metrics": {"serviceMonitor": {"enabled": True, "labels": {"release": "p"}}},
        "podSecurityContext": {"runAsUser": None, "runAsGroup": None, "fsGroup": None},
        "config": {"server": {"connections_max": 1000000}}, "nodeSelector": {"disks": "many"},
        "tolerations": [{"operator": "Exists"}], "priorityClassName": "high", "podAnnotations": {"number": 1},
        "catalog": {"secret": "app", "content": {
            "keys": {"app-key": {"user": "root", "secret_key_file": "/run/kofn/secrets/key"}},
            "buckets": {"photos": {}}}},
        "remotes": [{"name": "far", "url": "https://localhost:1", "secret": "far", "catalog_bucket": "catalogs"}],
        "env": [{"name": "POD", "valueFrom": {"fieldRef": {"fieldPath": "metadata.name"}}}]}
BARE = LEAST | {"hosts": 1, "pools": [{"name": "default", "k": 1, "m": 0}], "spreadBy": "", "resources": None,
                "networkPolicy": {"enabled": False}, "disruptionBudget": {"enabled": False}}


def need_helm():
    os.environ["PATH"] += f":{CACHE}/conda/bin"
    if not shutil.which("helm") and shutil.which("micromamba"):
        run("micromamba", "create", "-y", "-p", CACHE / "conda", "-c", "conda-forge", "kubernetes-helm", check=False)
    if not shutil.which("helm"):
        raise Skip("there is no helm")


def template(values, *options, **kw):
    return run("helm", "template", "store", CHART, "-n", "shop", "-f", "-", *options, input=json.dumps(values), **kw)


def render(values, *options):
    return {(m["kind"], m["metadata"]["name"]): m for m in yaml.safe_load_all(template(values, *options).stdout) if m}


def check_lint(work):
    for values in (LEAST, MOST, BARE):
        (work / "values.json").write_text(json.dumps(values))
        run("helm", "lint", "--strict", CHART, "-f", work / "values.json")
    options = []
    for line in re.findall(r"^helm (?:install|upgrade) .*", (SOURCE / "docs/deploy/kubernetes.md").read_text(), re.M):
        options += shlex.split(line[line.index("--set "):])
        render({}, *options)
    assert options
    for setting, words in (("image.repository=", "image.repository"), ("image.repository=kofn:1", "image.tag"),
                           ("replicas=4", "replicas"), ("hosts=0", "hosts"), ("hosts=2", "k + m is 3"),
                           ("hosts=2,drives.count=2", "would lose data"), ("hosts=128,leaving=1", "at most 128"),
                           ("drives.size=10GB", "size"), ("secrets.clusterSecret=short", "at least 16"),
                           ("secrets.existing=mine", "either"), ("encryption.secret=keys", "encryption.keys"),
                           ("console.expose=true", "tls.secret"), ("config.pools=x", "config.pools"),
                           ("metrics.serviceMonitor.enabled=true,config.server.public_metrics=false", "credentials"),
                           ("config.server.s3_listen=:80", "config.server.s3_listen")):
        done = template(LEAST, "--set", setting, check=False)
        assert done.returncode and words in done.stderr, f"{setting}: {done.stderr}"
    grown = LEAST | {"pools": [{"name": "first", "k": 1, "m": 0}, {"name": "default", "k": 2, "m": 1}]}
    assert "pool first" in template(grown, check=False).stderr
    render(grown, "--is-upgrade")
    say("helm lint passes, the manual's values render, and wrong ones are refused by name")


def check_exposure(_work):
    def server(values):
        return yaml.safe_load(render(LEAST | values)["ConfigMap", "store-kofn"]["data"]["kofn.yml"])["server"]

    def mounts_token(values):
        pod = render(LEAST | values)["StatefulSet", "store-kofn"]["spec"]["template"]["spec"]
        return pod["automountServiceAccountToken"]

    exposed = {"metrics": {"expose": True}}
    assert "public_metrics" not in server({}) and server(exposed)["public_metrics"] is True
    assert server(exposed | {"config": {"server": {"public_metrics": False}}})["public_metrics"] is False
    assert server({"adminAuth": False}) == server({}), "`--reuse-values` brings this from every release of 0.5.0"
    page = (SOURCE / "docs/use/temporary-keys.md").read_text()
    openid = yaml.safe_load(re.search(r"(?s)### Kubernetes.*?```yaml\n(.*?)```", page)[1])
    assert mounts_token({}) is False and mounts_token({"config": openid}) is True
    say("the metrics are public and the service account's token is mounted only where the values need that")


def check_schemas(work):
    venv = CACHE / f"schemas-{RELEASES[-1]}"
    tool = venv / "bin/kubernetes-validate"
    install = venv / "bin/pip", "install", "--only-binary=:all:", f"kubernetes-validate=={RELEASES[-1]}.0"
    if not tool.exists() and any(run(*step, check=False).returncode
                                 for step in ((sys.executable, "-m", "venv", venv), install)):
        raise Skip("kubernetes-validate cannot be installed")
    path = work / "all.yaml"
    for release in RELEASES:
        # The ServiceMonitor is no part of Kubernetes.
        manifests = [m for values in (LEAST, MOST, BARE) for m in render(values, "--kube-version", release).values()
                     if m["kind"] != "ServiceMonitor"]
        path.write_text(yaml.safe_dump_all(manifests))
        said = run(tool, "--strict", "-k", release, path).stdout
        assert len(re.findall(rf"passed for .* version {release}$", said, re.M)) == len(manifests), said
    path.write_text(template(LEAST).stdout.replace("readinessProbe", "readynessProbe"))
    assert run(tool, "--strict", "-k", RELEASES[-1], path, check=False).returncode
    say(f"{len(manifests)} manifests fit the strict schemas of Kubernetes {', '.join(RELEASES)}")


def check_budget(work):
    env = {"KOFN_SERVER_HOST": "store-kofn-0", "KOFN_CLUSTER_SECRET": "0123456789abcdef"}
    layouts = [(3, 1, (2, 1)), (2, 1, (1, 1)), (4, 1, (2, 2)), (6, 1, (4, 2)), (3, 2, (3, 3)),
               (3, 2, (4, 2, "cauchy", 4)), (3, 2, (4, 2, "cauchy", 5)), (3, 2, (4, 2)), (5, 2, (4, 2)), (3, 4, (8, 4)),
               (6, 1, (2, 4)), (9, 1, (6, 3)), (8, 2, (6, 3)), (12, 1, (8, 4)), (6, 4, (8, 4)), (11, 2, (8, 4)),
               (12, 1, (8, 4), (2, 1)), (6, 1, (3, 3, "xor3p")), (6, 1, (4, 2, "cauchy", 4)), (6, 2, (2, 4))]
    for hosts, drives, *codes in layouts:
        pools = [dict(zip(("k", "m", "technique", "write_quorum"), code, strict=False), name=name)
                 for code, name in zip(codes, ("default", "second"), strict=False)]
        manifests = render(LEAST | {"hosts": hosts, "drives": {"count": drives}, "pools": pools})
        (work / "kofn.yml").write_text(manifests["ConfigMap", "store-kofn"]["data"]["kofn.yml"])
        said = run(KOFN, "config", "check", work / "kofn.yml", env=env).stdout
        survived = [int(n or 0) for n in re.findall(r"^pool .*?, writes (?:of any (\d+) host)?", said, re.M)]
        budget = manifests["PodDisruptionBudget", "store-kofn"]["spec"]["maxUnavailable"]
        assert len(survived) == len(pools) + 1 and budget == min(survived), f"the budget is {budget}, but {said}"
    say(f"for {len(layouts)} layouts the disruption budget is what `kofn config check` says that writes survive")


def check_selectors(_):
    for values, ports in ((LEAST | {"networkPolicy": {"s3From": []}}, {9001}), (LEAST, {9000, 9001}),
                          (MOST, {9000, 9001, 9002, 9003})):
        manifests = render(values)
        pod = manifests["StatefulSet", "store-kofn"]["spec"]["template"]
        own = {"matchLabels": pod["metadata"]["labels"]}
        policy = manifests["NetworkPolicy", "store-kofn"]["spec"]
        rules = {port["port"]: rule["from"] for rule in policy["ingress"] for port in rule["ports"]}
        assert rules.keys() == ports and all(rules.values()) and rules[9001] == [{"podSelector": own}], rules
        assert policy["podSelector"] == manifests["PodDisruptionBudget", "store-kofn"]["spec"]["selector"] == own
    assert pod["spec"]["containers"][0]["image"] == "example.com:5000/kofn:20261225"
    default = pod["metadata"]["annotations"]["kubectl.kubernetes.io/default-container"]
    assert default == pod["spec"]["containers"][0]["name"]
    services = [m for (kind, _), m in manifests.items() if kind == "Service"]
    numbers = {port["name"]: port["containerPort"] for port in pod["spec"]["containers"][0]["ports"]}
    for service in services:
        assert service["spec"]["selector"] == own["matchLabels"]
        assert all(numbers[port["targetPort"]] == port["port"] for port in service["spec"]["ports"])
    monitor = manifests["ServiceMonitor", "store-kofn"]["spec"]
    scraped, = (s for s in services if monitor["selector"]["matchLabels"].items() <= s["metadata"]["labels"].items())
    assert monitor["endpoints"][0]["port"] in [port["name"] for port in scraped["spec"]["ports"]]
    say("services, policy, budget and monitor select these pods and ports")


class Api(http.server.BaseHTTPRequestHandler):
    """As much of Kubernetes' API as the chart's `lookup` needs. The server's `objects` are indexed by path."""

    def do_GET(self):
        found = self.server.objects.get(self.path.partition("?")[0])
        self.send_response(200 if found else 404)
        self.send_header("Content-Type", "application/json")
        self.end_headers()
        missing = {"apiVersion": "v1", "kind": "Status", "status": "Failure", "reason": "NotFound", "code": 404}
        self.wfile.write(json.dumps(found or missing).encode())

    def log_message(self, *_):
        pass


def api_objects(running, ready):
    objects = {"/version": {"major": "1", "minor": "36", "gitVersion": "v1.36.0"},
               "/api": {"versions": ["v1"]}, "/apis": {"groups": []}}
    for version, kinds in {"v1": "Pod ConfigMap Secret Service", "apps/v1": "StatefulSet",
                           "policy/v1": "PodDisruptionBudget", "networking.k8s.io/v1": "NetworkPolicy"}.items():
        group = version.rpartition("/")[0]
        if group:
            objects["/apis"]["groups"].append({"name": group, "versions": [{"groupVersion": version, "version": "v1"}]})
        objects[f"/apis/{version}" if group else "/api/v1"] = {"groupVersion": version, "resources": [
            {"name": kind.lower() + "s", "kind": kind, "namespaced": True, "verbs": ["get"]} for kind in kinds.split()]}
    objects["/apis/apps/v1/namespaces/shop/statefulsets/store-kofn"] = running | {
        "status": {"readyReplicas": ready.count("y")}}
    for i, state in enumerate(ready):
        if state != "-":
            objects[f"/api/v1/namespaces/shop/pods/store-kofn-{i}"] = {
                "apiVersion": "v1", "kind": "Pod", "metadata": {"name": f"store-kofn-{i}"},
                "status": {"conditions": [{"type": "Ready", "status": str(state == "y")}]}}
    return objects


def template_upgrade(work, values, setting):
    return template(values, "--set", setting, "--dry-run=server", "--kubeconfig", work / "kubeconfig", "--is-upgrade",
                    "--disable-openapi-validation", check=False, env={"PATH": os.environ["PATH"], "HOME": work})


def pools_keep_their_quorum(work, api):
    """A 4+2 pool on three pods has W = 5 if it began on six, and may have it if an earlier chart made it."""
    values = LEAST | {"drives": {"count": 2}, "pools": [{"name": "default", "k": 4, "m": 2}]}
    for hosts, recorded, setting, budget in ((3, True, "hosts=3", 1), (6, True, "leaving=3", 0),
                                             (3, False, "hosts=3", 0), (3, False, "pools[0].write_quorum=4", 1)):
        first = render(values | {"hosts": hosts})
        if not recorded:
            del first["ConfigMap", "store-kofn"]["data"]["quorums.json"]
        api.objects = api_objects(first["StatefulSet", "store-kofn"], "y" * hosts) | {
            "/api/v1/namespaces/shop/configmaps/store-kofn": first["ConfigMap", "store-kofn"]}
        done = template_upgrade(work, values, setting)
        assert f"maxUnavailable: {budget}\n" in done.stdout, (hosts, recorded, setting, done.stderr)


def check_upgrade(work):
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Api) as api:
        threading.Thread(target=api.serve_forever, daemon=True).start()
        (work / "kubeconfig").write_text(json.dumps({
            "apiVersion": "v1", "kind": "Config", "current-context": "c",
            "contexts": [{"name": "c", "context": {"cluster": "c"}}],
            "clusters": [{"name": "c", "cluster": {"server": f"http://127.0.0.1:{api.server_port}"}}]}))
        wide = LEAST | {"hosts": 12, "pools": [{"name": "default", "k": 8, "m": 4}]}
        # A pod is ready (y), not ready (n) or missing (-).
        for values, ready, setting, named in (
                (LEAST, "nyy", "image.tag=2", "store-kofn-0;"), (LEAST, "y-y", "image.tag=2", "store-kofn-1;"),
                (LEAST, "nyy", "image.tag=2,stop.awaySeconds=null", "store-kofn-0;"), (LEAST, "yyy", "image.tag=2", ""),
                (LEAST, "yyn", "image.tag=2", ""), (LEAST, "nnn", "image.tag=2", ""), (LEAST, "nyy", "hosts=4", ""),
                (LEAST, "nyy", "image.tag=2,stop.awaySeconds=0", ""), (wide, "nn" + "y" * 10, "image.tag=2", ""),
                (wide, "nnn" + "y" * 9, "image.tag=2", "store-kofn-1, store-kofn-2;")):
            api.objects = api_objects(render(values)["StatefulSet", "store-kofn"], ready)
            done = template_upgrade(work, values, setting)
            assert bool(done.returncode) == bool(named) and named in done.stderr, (ready, setting, done.stderr)
        pools_keep_their_quorum(work, api)
        api.shutdown()
    say("an update that would stop one pod too many is refused")


def check_stop_hook(work):
    """The pod lacks a quorum only for the first probe."""
    pod = render(PLAIN, "--set", "stop.settleSeconds=0,stop.drainSeconds=0")["StatefulSet", "store-kofn"]
    *shell, hook = pod["spec"]["template"]["spec"]["containers"][0]["lifecycle"]["preStop"]["exec"]["command"]
    kofn = """kofn() { case $2 in
      uninstall) false ;; read) ! mkdir probed ;; stop) touch asked ;; watch) test -e asked ;;
    esac; }\n"""
    subprocess.run([*shell, kofn + hook], cwd=work, check=True, timeout=60)
    assert (work / "asked").exists(), "the hook has not asked whether the pod may stop"
    say("one failed probe does not end the wait of a pod that is deleted")
    # Each sleep takes 100 s of this clock.
    for answer, seconds in {0: 0, 1: 86400, 2: 0, 3: 600, 4: 86900, 5: 0}.items():
        fakes = f"""t=0; date() {{ echo $t; }}; sleep() {{ t=$((t + 100 * $1)); }}
                    kofn() {{ case $2 in uninstall) false ;; stop) return {answer} ;; esac; }}\n"""
        assert int(run(*shell, f"{fakes}{hook}\necho $t").stdout) == seconds, answer
    say("a pod waits stop.awaySeconds for an offline or full drive, and stop.healSeconds for a heal")


def first_start(cluster):
    for ordinal in (2, 0):
        pod = cluster.create(ordinal)
        wait(f"{pod.name} waits", lambda pod=pod: "first start: waiting for" in pod.log.read_text())
        assert not pod.probe("startup")
    said = pod.exec("kofn", "ready", "read", check=False).stderr
    assert "kubectl logs" in said and "systemctl" not in said, said
    cluster.scale()
    cluster.wait_ready()
    pod.exec("kofn", "heal", "watch")
    assert [send((pod.address, port), "GET", "/")[0] for port in (9002, 9003)] == [0, 0]
    assert sorted(os.listdir("/run/netns")) == [f"store-kofn-{i}" for i in range(3)]
    say("pods that start in the order 2, 0, 1 wait for the last; admin port and console stay inside")


def stop_waits_for_heal(cluster, client):
    cluster.kill(2)
    for _ in range(10):
        client.write()
    with concurrent.futures.ThreadPoolExecutor() as pool:
        stopping = pool.submit(cluster.delete, 1)
        assert not concurrent.futures.wait([stopping], 4).done, "a pod has stopped while its chunks were needed"
        cluster.create(2).wait_ready()
        stopping.result()
    client.read_all()
    cluster.kill(2)
    wait("the last pod is not ready", lambda: not cluster.pods[0].probe("readiness"))
    assert cluster.pods[0].probe("liveness")
    said = cluster.pods[0].exec("kofn", "status").stdout
    assert "kubectl describe pod store-kofn-1 -n shop" in said and "systemctl" not in said, said
    cluster.delete(0)  # It cannot heal anything, so it must not wait for stop.healSeconds.
    cluster.scale()
    cluster.wait_ready()
    say("a pod stops only after the one before it has healed; a pod that is alone is live but not ready")


def lost_claims(cluster, client):
    cluster.delete(2)
    for claim in ("state", "d1"):
        shutil.rmtree(cluster.dir / f"{claim}-store-kofn-2")
    cluster.scale()
    cluster.pods[0].exec("kofn", "host", "replace", "store-kofn-2", "--wait")
    cluster.wait_ready()
    cluster.kill(0)
    client.read_all()
    cluster.scale()
    cluster.wait_ready()
    say("a pod that has lost its claims is filled again")


def resize(cluster, values, setting):
    assert cluster.upgrade(render(values, "--set", setting)) == []
    for pod in cluster.pods.values():
        wait(f"{pod.name} runs", lambda pod=pod: "waiting for" in pod.log.read_text() or pod.probe("startup"))
    said = cluster.pods[0].exec("kofn", "cluster", "apply", "-", "--wait",
                                input=cluster.manifests["ConfigMap", "store-kofn"]["data"]["wanted.yml"]).stdout
    assert "CAUTION: pool default has no redundancy" in said, said


def life(work):
    values = PLAIN | {"stop": {"settleSeconds": 0, "drainSeconds": 1}}
    with pods.StatefulSet(work / "life", KOFN, render(values)) as cluster:
        first_start(cluster)
        client = Client(lambda: [(p.address, 9000) for p in list(cluster.pods.values()) if p.ready], f"{KEY}:{SECRET}")
        values |= {"console": {"expose": True}}
        with client.working("a rolling update to new addresses"):
            assert cluster.upgrade(render(values)) == [2, 1, 0]
        assert all(sign_in((pod.address, 9003), KEY, SECRET) == 200 for pod in cluster.pods.values())
        stop_waits_for_heal(cluster, client)
        lost_claims(cluster, client)
        with client.working("three pods become four, and three again"):
            resize(cluster, values, "hosts=4")
            cluster.wait_ready()
            assert any(path.is_file() for path in (cluster.dir / "d1-store-kofn-3/data").rglob("*"))
            resize(cluster, values, "hosts=3,leaving=1")
            assert cluster.upgrade(render(values)) == []
        cluster.kill(1)
        client.read_all()


def pod_away(work):
    values = PLAIN | {"stop": {"settleSeconds": 0, "healSeconds": 1, "drainSeconds": 0}}
    with pods.StatefulSet(work / "away", KOFN, render(values)) as cluster:
        cluster.scale()
        cluster.wait_ready()
        cluster.pods[1].exec("kofn", "heal", "watch")
        client = Client(lambda: [(p.address, 9000) for p in list(cluster.pods.values()) if p.ready], f"{KEY}:{SECRET}")
        cluster.pending = {0}
        cluster.kill(0)
        last = cluster.pods[2]
        wait("the last pod misses the first", lambda: "DOWN" in last.exec("kofn", "status").stdout)
        with concurrent.futures.ThreadPoolExecutor() as pool:
            upgrading = pool.submit(cluster.upgrade, render(values, "--set", "image.tag=2"))
            concurrent.futures.wait([upgrading], 5)
            assert last.process.poll() is None, "a second pod has stopped while one was away"
            client.write()
            cluster.create(0).wait_ready()
            assert upgrading.result() == [2, 1]
        client.read_all()
    say("an update waits for a pod that is away, also beyond stop.healSeconds")


def stale_addresses(cluster, pool):
    """Returns the deletion of pod 1, which is still under way."""
    first, second = cluster.pods[0], cluster.pods[1]
    clients = [Client(lambda pod=pod: [(pod.address, 9000)], f"{KEY}:{SECRET}") for pod in (first, second)]
    cluster.dns.cached[first.address] = cluster.dns.records
    cluster.kill(2)
    cluster.create(2).wait_ready()
    second.exec("kofn", "heal", "watch")
    stopping = pool.submit(cluster.delete, 1)
    concurrent.futures.wait([stopping], 6)
    assert "DOWN" in first.exec("kofn", "status").stdout
    for client in clients:
        client.write()
        assert not client.retries
    say("writes succeed while a pod has a stale DNS record, and while the Service still routes to a terminating pod")
    return stopping


def stale_then_uninstalled(work):
    # Like `helm upgrade --reuse-values` from a chart that had no settleSeconds.
    manifests = render(PLAIN, "--set", "stop.settleSeconds=null,stop.drainSeconds=0")
    assert manifests == render(PLAIN, "--set", "stop.drainSeconds=0")
    with concurrent.futures.ThreadPoolExecutor() as pool, pods.StatefulSet(work / "stale", KOFN, manifests) as cluster:
        cluster.scale()
        cluster.wait_ready()
        cluster.pods[0].exec("kofn", "heal", "watch")
        assert cluster.pods[0].exec("kofn", "ready", "uninstall", "http://store-kofn", check=False).returncode == 2
        stopping = [stale_addresses(cluster, pool)]
        cluster.kill(0)
        stopping.append(pool.submit(cluster.delete, 2))
        cluster.dns.failing = True
        assert not concurrent.futures.wait(stopping, 3).done, "a DNS failure was taken for an uninstall"
        cluster.dns.failing = False
        cluster.delete_service("store-kofn")
        assert not concurrent.futures.wait(stopping, 3).done, "one deleted Service was taken for an uninstall"
        cluster.delete_service("store-kofn-peers")
        for deletion in stopping:
            deletion.result()
    say("with one pod offline, the others stop after an uninstall, but not because DNS fails")


def all_options(work):
    name = "store-kofn.shop.svc"
    run(KOFN, "cert", "self-signed", "--dir", work / "tls", name)
    secrets = {"tls": {"tls.crt": (work / "tls/cert.pem").read_text(), "tls.key": (work / "tls/key.pem").read_text()},
               "keys": {"2026": base64.b64encode(os.urandom(32)).decode()},
               "app": {"key": "app-secret"},
               "far": {"access-key": KEY, "secret-key": SECRET, "catalog-key": "0123456789abcdef"},
               "mine": {"cluster-secret": "a" * 16, "second-secret": "b" * 16, "root-access-key": KEY,
                        "root-secret-key": SECRET}}
    with pods.StatefulSet(work / "most", KOFN, render(MOST), secrets) as cluster:
        def curl(ordinal, path, *args):
            return run("curl", "-fsS", "--noproxy", "*", "--cacert", work / "tls/cert.pem", "-u", f"{KEY}:{SECRET}",
                       "--resolve", f"{name}:9000:{cluster.pods[ordinal].address}", f"https://{name}:9000{path}", *args)

        cluster.scale()
        cluster.wait_ready()
        pod = cluster.pods[0]
        pod.exec("kofn", "heal", "watch")
        assert os.stat(f"/proc/{pod.process.pid}").st_uid == pods.OPENSHIFT_ID and pod.probe("liveness")
        assert b"kofn_build_info" in send((pod.address, 9002), "GET", "/metrics")[1]
        assert send((pod.address, 9002), "GET", "/admin/v1/heal")[0] == 403
        assert "token_file" in pod.exec("curl", "-sS", "http://127.0.0.1:9002/admin/v1/status").stdout
        wait("the catalog is applied", lambda: "catalog applied" in pod.log.read_text())
        curl(0, "/photos", "-u", "app-key:app-secret")
        curl(0, "/box", "-X", "PUT")
        cluster.kill(2)
        curl(0, "/box/licence", "-T", SOURCE / "LICENSE", "-H", "x-amz-server-side-encryption: AES256")
        assert curl(1, "/box/licence").stdout == (SOURCE / "LICENSE").read_text()
    say("two drives a pod, TLS, encryption, a catalog and metrics work under a user id such as OpenShift gives")


def check_pods(work):
    pods.enter()
    life(work)
    pod_away(work)
    stale_then_uninstalled(work)
    all_options(work)


def main():
    try:
        need_helm()
    except Skip as why:
        say(f"SKIPPED: {why}")
        return 77
    with tempfile.TemporaryDirectory(prefix="kofn-helm-", dir="/var/tmp") as work:
        for check in (check_lint, check_exposure, check_schemas, check_budget, check_selectors, check_upgrade,
                      check_stop_hook, check_pods):
            try:
                check(pathlib.Path(work))
            except Skip as why:
                say(f"skipped: {check.__name__.removeprefix('check_')}: {why}")
    return 0


if __name__ == "__main__":
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    sys.exit(main())
