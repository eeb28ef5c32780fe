"""metrics_page.py: reads /metrics and checks its format."""
import collections
import re

NAME = r"[a-zA-Z_][a-zA-Z0-9_]*"
SAMPLE = re.compile(rf'({NAME})(?:\{{((?:{NAME}="(?:[^"\\\n]|\\[\\"n])*",?)*)\}})? (-?[0-9.e+-]+)')
LABEL = re.compile(rf'({NAME})="((?:[^"\\\n]|\\[\\"n])*)"')
# What `promtool check metrics` finds fault with.
ABBREVIATED = re.compile(r"_(s|ms|us|ns|sec|b|kb|mb|gb|tb|pb|m|h|d)(_|$)")
NO_BASE_UNIT = re.compile(
    r"_((nano|micro|milli|kilo|kibi|mega|mibi|giga|gibi|tera|tebi)(seconds|bytes)|minutes|hours|days|weeks|"
    r"bits)(_|$)")


def unescape(text):
    return re.sub(r"\\(.)", lambda m: "\n" if m.group(1) == "n" else m.group(1), text)


def checked_page(page):
    """Holds a page to the text format's grammar and to promtool's rules; its samples as {name: {labels: value}}."""
    assert page.endswith("\n")
    helps, types, samples, order = {}, {}, collections.defaultdict(dict), []
    for line in page[:-1].split("\n"):
        if line.startswith("# "):
            _, kind, name, rest = line.split(" ", 3)
            into = {"HELP": helps, "TYPE": types}[kind]
            assert name not in into and rest.strip() and name not in samples, line
            into[name] = rest
            continue
        m = SAMPLE.fullmatch(line)
        assert m, f"not a sample: {line!r}"
        name, labels = m.group(1), tuple((k, unescape(v)) for k, v in LABEL.findall(m.group(2) or ""))
        family = name if name in types else re.sub("_(bucket|sum|count)$", "", name)
        assert family in helps and (family != name) == (types[family] == "histogram"), f"nothing says what {name} is"
        assert labels not in samples[name], f"twice: {line}"
        samples[name][labels] = float(m.group(3))
        if order[-1:] != [family]:
            assert family not in order, f"{name} stands in two places"
            order.append(family)
        assert ({k for k, _ in labels} & {"le", "quantile"} == ({"le"} if name.endswith("_bucket") else set())
                and not any(re.search("[a-z][A-Z]", k) for k, _ in labels)), line
    assert helps.keys() == types.keys()
    for name, kind in types.items():
        assert kind in ("counter", "gauge", "histogram") and (kind == "counter") == name.endswith("_total"), name
        assert not re.search(rf"[a-z][A-Z]|:|_(count|sum|bucket)$|_{kind}(_|$)", name), name
        assert not ABBREVIATED.search(name) and not NO_BASE_UNIT.search(name), name
    return samples


def page(host):
    return checked_page(host.request_admin("GET", "/metrics")[1].decode())


def total(host, name, **labels):
    return sum(value for has, value in page(host)[name].items() if labels.items() <= set(has))
