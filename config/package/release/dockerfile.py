"""dockerfile.py: reads the settings of the images from docker/Dockerfile, so that released images have the same."""
import copy
import json
import re
import shlex
from typing import Any

Config = dict[str, Any]  # the member `config` of an OCI image configuration

BASE_ENV = "PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
# image.py makes the files of these instructions.
COPIES = ("--from=build /out/ /", "--from=build /minio/ /")


def health_check(text: str) -> Config:
    options, _, command = text.partition("CMD ")
    check: Config = {"Test": ["CMD", *json.loads(command)]}
    for name, value in re.findall(r"--(\S+)=(\S+)", options):
        check[name.title().replace("-", "")] = int(value) if name == "retries" else int(value.removesuffix("s")) * 10**9
    return check


def apply(config: Config, instruction: str, text: str) -> None:
    match instruction:
        case "ENV":
            config["Env"] = list({pair[:pair.index("=")]: pair for pair in config["Env"] + shlex.split(text)}.values())
        case "LABEL":
            config["Labels"] |= dict(pair.split("=", 1) for pair in shlex.split(text))
        case "USER":
            config["User"] = text
        case "WORKDIR":
            config["WorkingDir"] = text
        case "EXPOSE":
            config.setdefault("ExposedPorts", {}).update({f"{int(port)}/tcp": {} for port in text.split()})
        case "VOLUME" if text.startswith("/"):
            config.setdefault("Volumes", {}).update({path: {} for path in text.split()})
        case "ENTRYPOINT" | "CMD":
            config[instruction.title()] = json.loads(text)
        case "HEALTHCHECK":
            config["Healthcheck"] = health_check(text)
        case "COPY" if text in COPIES:
            pass
        case _:
            raise ValueError("unsupported instruction")
    if "$" in text:
        raise ValueError("variables are not expanded")


def stages(dockerfile: str) -> dict[str, Config]:
    """Returns the settings of each stage that derives from `base`. The last, unnamed stage has the name ""."""
    found: dict[str, Config] = {"base": {"Env": [BASE_ENV], "Labels": {}}}
    config = None
    for line in re.sub(r"(?m)^\s*#.*\n|\\\n", "", dockerfile).splitlines():
        instruction, _, text = line.strip().partition(" ")
        if instruction == "FROM":
            parent, _, name = text.partition(" AS ")
            if config := copy.deepcopy(found.get(parent)):
                found[name] = config
        elif config and instruction:
            try:
                apply(config, instruction, text)
            except ValueError as error:
                raise SystemExit(f"docker/Dockerfile: a release cannot follow `{line}`: {error}") from None
    return found
