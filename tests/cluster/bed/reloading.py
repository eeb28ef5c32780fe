"""reloading.py: changes the sections of a configuration that a reload applies."""
import json

from program import kofn


def write(host, **sections):
    """Gives the host its usual file with these sections. A host may read the file at any moment."""
    path, host.config = host.config, host.config.with_suffix(".new")
    host.cluster.write_config(host)
    with host.config.open("a") as file:
        file.writelines(f"{name}: {json.dumps(value, default=str)}\n" for name, value in sections.items())
    host.config = host.config.replace(path)


def reload(hosts, *options, ends=0, **sections):
    """Returns what `kofn reload` has printed for the last host."""
    for host in hosts:
        write(host, **sections)
        said = kofn(host, "reload", *options, ends=ends)
    return said


def keys(c, *names):
    return {"keys": [{"name": name, "file": c.cipher_key(name)} for name in names]}


def hook(receiver, path="/", **fields):
    return {"name": "hook", "url": receiver.url + path, "delay": "0s", "pause_max": "200ms"} | fields


def sso(provider, **fields):
    return {"name": "sso", "issuer": provider.issuer, "client_id": "kofn", "policy_claim": "policy",
            "timeout": "30s"} | fields
