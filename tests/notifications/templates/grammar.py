"""Generates random templates for the values in `oracle.py`."""

import re
from random import Random

# In a production, <name> stands for another random production. The first production of each name ends the recursion.
GRAMMAR = {
    "body": ["<plain>", "<statement><body>", "<statement><statement><body>"],
    "plain": ["x", "", " ", "\n a \n", "}", "é"],
    "open": ["{{", "{{ ", "{{- "],
    "close": ["}}", " }}", " -}}"],
    "statement": [
        "<plain>",
        *["<open><optional><close>"] * 4,
        "{{/* note */}}",
        "{{- /* note */ -}}",
        "{{if <optional><close><body><open>end<close>",
        "{{if <bool>}}<body>{{else if <any>}}<body><open>else<close><body>{{end}}",
        "{{with <optional>}}{{.}}<body>{{else}}<body>{{end}}",
        "{{with $w := <any>}}{{$w}}{{else with <any>}}{{.}}{{end}}",
        # gotpl differs from Go in nested loops, so only the recorded cases have them.
        "{{range <list>}}{{.}}<open><any><close>{{else}}<body>{{end}}",
        "{{range $k, $v := <list>}}{{$k}}{{if <bool>}}{{break}}{{end}}{{$v}}{{end}}",
        "{{range $k, $v := <map>}}{{if <bool>}}{{continue}}{{end}}{{$k}}={{$v}}{{end}}",
        "{{$s = <string>}}",
        "{{$s := <string><close>",
        '{{template "t" <any>}}',
    ],
    "any": ["<string>", "<int>", "<bool>", "<list>", "<map>", "$.half", "<choice>"],
    # gotpl differs from Go when a function gets a missing value, so only the recorded cases cover that.
    "optional": ["<any>", "<any>", "<any>", "$.absent", "$.absent.deeper", "$.null"],
    "choice": ["(and <any> <any>)", "(or <any> <any>)", "(default <any> <any>)", "(coalesce <any> 1)"],
    "string": [
        *("$.word", "$.text", "$.blank", "$s", '"a"', '"a b-c"', r'"\t\u00e9\\"', "`a\\n`", "$.rollout.metadata.name"),
        *(f"(<string> | {name})" for name in ("upper", "lower", "title", "trim", "b64enc", "sha256sum")),
        *(f"({name} <string>)" for name in ("quote", "squote", "html", "js", "urlquery", "indent 2", "nindent 1")),
        *(f"({name} <any>)" for name in ("toString", "toJson", "toPrettyJson", "toRawJson")),
        *(f"({name} <string> <string>)" for name in ("trimPrefix", "trimSuffix", 'replace "a"')),
        "(print <any> <any>)",
        "(join <string> <list>)",
        "(trunc (int <int>) $.word)",
        "(ternary <string> <string> <bool>)",
        '(printf "%s|%-8s|%q|%03d|%v" <string> <string> <string> <int> <any>)',
        "(regexFind <pattern> <string>)",
        '(regexReplaceAll <pattern> <string> "[${1}]")',
    ],
    "pattern": ['"a"', '"(a|b)+"', '"^.(.)"', '"[^a-z]"', '"(n*)"'],
    "int": [
        *("1", "0", "-2", "0x10", "$.three", "$.zero", "(len <string>)", "(len <list>)", '(int "12")'),
        *(f"({name} <int> <int>)" for name in ("add", "sub", "mul", "div", "mod", "max", "min")),
    ],
    "bool": [
        *("true", "false", "$.yes", "(not <any>)", "(empty <any>)", "(has <string> <list>)", "(hasKey <map> <string>)"),
        *(f"({name} <{kind}> <{kind}>)" for name in ("eq", "ne", "lt", "le", "gt", "ge") for kind in ("int", "string")),
        *(f"({name} <string> <string>)" for name in ("contains", "hasPrefix", "hasSuffix")),
        "(regexMatch <pattern> <string>)",
    ],
    "list": ["$.items", "$.none", "(list <string> <int>)", '(splitList "a" <string>)', "(until 3)"],
    "map": ["$.map", "$.rollout.metadata.labels", "(index $.rollout.spec.containers 1)", '(dict "a" <any> "B" <int>)'],
}
PREAMBLE = '{{define "t"}}({{.}}){{end}}{{$s := "s"}}'


def random_template(random: Random, grammar=GRAMMAR) -> str:
    """Return a template that is usually valid."""

    def expand(name: str, depth: int) -> str:
        production = random.choice(grammar[name]) if depth < 7 else grammar[name][0]
        return re.sub(r"<(\w+)>", lambda found: expand(found[1], depth + 1), production)

    return PREAMBLE + expand("statement", 0) + expand("body", 0)
