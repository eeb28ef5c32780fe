"""life.py: the steps of docs/deploy/docker.md that change a running cluster, each while a client works."""
from client import Client
from engine import docker, say


def ids(hosts):
    return [hosts.id(name) for name in hosts.names]


def reads_without(hosts, client, name):
    docker("exec", hosts.id(name), "kofn", "heal", "watch", "--timeout", "2m")
    hosts.kill(name)
    client.read_all()
    docker("start", hosts.id(name))
    hosts.wait_ready()


def new_image(tree, hosts):
    before = ids(hosts)
    done = tree.shell("KOFN_ROLL_START_SECONDS=3 KOFN_CLUSTER_SECRET=short docker/roll.sh", check=False)
    assert done.returncode and "n1 does not serve" in done.stderr and "KOFN_CLUSTER_SECRET" in done.stderr, done
    assert ids(hosts)[1:] == before[1:]
    say("a wrong setting stops the first host and no other")
    tree.readme("echo KOFN_IMAGE=")
    assert all(hosts.inspect(name)["Config"]["Labels"]["release"] == "new" for name in hosts.names)


def root_key(tree, hosts, client):
    tree.readme('sed -i "s|^KOFN_ROOT_SECRET_KEY')
    for name in hosts.names:
        assert hosts.curl(name, "photos", "-u", client.user) in ("401", "403")
        assert hosts.curl(name, "photos") == "200"
    client.user = hosts.user


def cluster_secret(tree, hosts):
    old = tree.env()["KOFN_CLUSTER_SECRET"]
    tree.readme('echo "KOFN_CLUSTER_SECOND_SECRET')
    for name in hosts.names:
        env = docker("exec", hosts.id(name), "env")
        assert old not in env and tree.env()["KOFN_CLUSTER_SECRET"] in env and "SECOND" not in env


def follow(tree, hosts):
    client = Client(hosts.addresses, hosts.user)
    with client.working("a new image"):
        new_image(tree, hosts)
    root_key(tree, hosts, client)
    with client.working("a new cluster secret"):
        cluster_secret(tree, hosts)
    with client.working("a lost volume"):
        tree.readme("docker compose rm ")
    reads_without(hosts, client, "n1")
    with client.working("another user id"):
        tree.readme("echo KOFN_UID=")
    assert hosts.log("n1").splitlines()[-1] in tree.readme("docker compose logs ")
    with client.working("three hosts become six"):
        tree.readme("sed -i 's/compose.yml")
    hosts.names += ["n4", "n5", "n6"]
    assert all(docker("exec", container, "find", "/data/d1/data", "-type", "f") for container in ids(hosts))
    reads_without(hosts, client, "n2")
    hosts.get_all(["n1", "n6"])
