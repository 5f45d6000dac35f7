"""Prints the Python client's reference as Markdown. Usage: python_reference.py SOURCE_FOLDER

It parses the source instead of importing it, so the client's dependencies need not be installed.
"""

import ast
import inspect
import re
import sys
from collections.abc import Iterator
from pathlib import Path

Function = ast.FunctionDef | ast.AsyncFunctionDef
PROTOCOLS = {"__call__", "__enter__", "__aenter__", "__iter__", "__aiter__"}


def statements(file: Path) -> list[ast.stmt]:
    return ast.parse(file.read_text()).body


def name_of(node: ast.stmt) -> str:
    if isinstance(node, ast.Assign):
        return ast.unparse(node.targets[0])
    if isinstance(node, ast.AnnAssign):
        return ast.unparse(node.target)
    return getattr(node, "name", "")


def definition(file: Path, name: str) -> tuple[Path, ast.stmt] | None:
    """Follows relative imports. None for a module, or a name from another package."""
    for node in reversed(statements(file)):
        if name_of(node) == name:
            return file, node
        if isinstance(node, ast.ImportFrom) and node.level and node.module:
            path = file.parents[node.level - 1].joinpath(*node.module.split("."))
            source = path / "__init__.py" if path.is_dir() else path.with_suffix(".py")
            for alias in node.names:
                if (alias.asname or alias.name) == name:
                    return definition(source, alias.name)
    return None


def documented(body: list[ast.stmt]) -> Iterator[tuple[ast.stmt, str]]:
    """Pairs each statement with its docstring. That of an attribute follows the attribute."""
    for node, after in zip(body, [*body[1:], None], strict=True):
        if isinstance(node, Function | ast.ClassDef):
            yield node, ast.get_docstring(node) or ""
        elif isinstance(after, ast.Expr) and isinstance(after.value, ast.Constant):
            yield node, inspect.cleandoc(str(after.value.value))
        else:
            yield node, ""


def members(file: Path, owner: ast.ClassDef) -> dict[str, tuple[ast.stmt, str]]:
    """Includes inherited members, and the attributes that the constructor sets."""
    found: dict[str, tuple[ast.stmt, str]] = {}
    for base in reversed(owner.bases):
        parent = definition(file, ast.unparse(base).partition("[")[0])
        if parent and isinstance(parent[1], ast.ClassDef):
            found |= members(parent[0], parent[1])
    for node, text in documented(owner.body):
        name = name_of(node)
        # A constructor without a docstring is called only by the client.
        if name[:1].isalpha() or name in PROTOCOLS or (name == "__init__" and text):
            found[name] = node, text
        if isinstance(node, ast.FunctionDef) and name == "__init__":
            for step, about in documented(node.body):
                for field in re.findall(r"\bself\.([a-z]\w*)", name_of(step)):
                    found.setdefault(field, (ast.Expr(ast.Name(field)), about))
    return found


def markdown(docstring: str) -> str:
    """Turns the indented entries of `Args:` and `Raises:` into lists."""
    return re.sub(r"(?m)^    (\w+): ", r"- `\1`: ", docstring)


def signature(node: ast.stmt) -> str:
    if not isinstance(node, Function | ast.ClassDef):
        return ast.unparse(node)
    name = f"{node.name}[{', '.join(map(ast.unparse, node.type_params))}]".removesuffix("[]")
    if isinstance(node, ast.ClassDef):
        return f"class {name}({', '.join(map(ast.unparse, node.bases))})".removesuffix("()")
    lines = [f"@{ast.unparse(one)}" for one in node.decorator_list]
    keyword = "async def" if isinstance(node, ast.AsyncFunctionDef) else "def"
    result = f" -> {ast.unparse(node.returns)}" if node.returns else ""
    return "\n".join([*lines, f"{keyword} {name}({ast.unparse(node.args)}){result}"])


def section(heading: str, node: ast.stmt, text: str) -> str:
    return f"{heading}\n\n```python\n{signature(node)}\n```\n\n{markdown(text)}"


def sections(name: str, file: Path, node: ast.stmt) -> Iterator[str]:
    yield section(f"### `{name}`", *next(documented([node])))
    if isinstance(node, ast.ClassDef):
        for member, (child, text) in members(file, node).items():
            yield section(f"#### `{name}.{member}`", child, text)


def exports(file: Path) -> list[str]:
    listed = definition(file, "__all__")
    if listed and isinstance(listed[1], ast.Assign):
        return list(ast.literal_eval(listed[1].value))
    defined = [node.name for node in statements(file) if isinstance(node, Function | ast.ClassDef)]
    return [name for name in defined if not name.startswith("_")]


def page(package: Path) -> Iterator[str]:
    yield "# Python client API"
    for file in [package / "__init__.py", *sorted(package.glob("[a-z]*.py"))]:
        yield f"## {package.name}.{file.stem}".removesuffix(".__init__")
        yield ast.get_docstring(ast.parse(file.read_text())) or ""
        for name in sorted(exports(file), key=lambda one: (one.endswith("Error"), one.swapcase())):
            if found := definition(file, name):
                yield from sections(f"{file.stem}.{name}".removeprefix("__init__."), *found)
            elif not (package / f"{name}.py").exists():
                sys.exit(f"{file} exports {name}, but its definition was not found")


print(*page(Path(sys.argv[1], "lockstep")), sep="\n\n")
