"""Exports the installed public lists for "make models".

usage: export.py DAY DIRECTORY AGREED DISPUTED

It writes litellm.json and genai.json into DIRECTORY, for the command reduce. AGREED gets the prices on
which both lists agree on DAY, as genai-prices itself looks them up, for the tests of package known.
DISPUTED gets the prices on which they disagree, so that the node avoids those models.
"""

import dataclasses
import datetime
import decimal
import importlib.metadata
import json
import math
import pathlib
import sys

from genai_prices.data import providers

# The kind of backend, and the provider in genai-prices, by LiteLLM's provider.
SERVICES = {
    "openai": ("openai", "openai"),
    "azure": ("azure", "azure"),
    "anthropic": ("anthropic", "anthropic"),
    "gemini": ("gemini", "google"),
    "mistral": ("mistral", "mistral"),
    "deepseek": ("deepseek", "deepseek"),
    "xai": ("xai", "x-ai"),
    "groq": ("groq", "groq"),
    "openrouter": ("openrouter", "openrouter"),
    "together_ai": ("together", "together"),
    "bedrock": ("bedrock", "aws"),
    "bedrock_converse": ("bedrock", "aws"),
}

# The names of each price in LiteLLM and in genai-prices.
RATES = {
    "input": ("input_cost_per_token", "input_mtok"),
    "output": ("output_cost_per_token", "output_mtok"),
    "cached": ("cache_read_input_token_cost", "cache_read_mtok"),
    "write": ("cache_creation_input_token_cost", "cache_write_mtok"),
}


def plain(value):
    """Converts an object of genai-prices for the JSON encoder."""
    if isinstance(value, decimal.Decimal):
        return float(value)
    if isinstance(value, (datetime.date, datetime.time)):
        return value.isoformat()
    if dataclasses.is_dataclass(value):
        return {field.name.rstrip("_"): getattr(value, field.name) for field in dataclasses.fields(value)}
    return {name: price for name, price in vars(value).items() if not name.startswith("_")}


def agreed_rates(entry, prices):
    """Returns the rates that are the same in both lists, in US dollars per million tokens."""
    rates = {}
    for name, (litellm_name, genai_name) in RATES.items():
        per_token = entry.get(litellm_name)
        per_million = vars(prices).get(genai_name)
        if per_token is None or per_million is None:
            continue

        for tier in getattr(per_million, "tiers", [])[-1:]:
            long_per_token = entry.get(f"{litellm_name}_above_{round(tier.start / 1000)}k_tokens", math.nan)
            if name in ("input", "output") and math.isclose(long_per_token * 1e6, float(tier.price), rel_tol=1e-9):
                rates["long_" + name] = float(tier.price)

        per_million = float(getattr(per_million, "base", per_million))
        if math.isclose(per_token * 1e6, per_million, rel_tol=1e-9):
            rates[name] = per_million
    return rates


def disputed_rates(entry, prices):
    """Returns the two rates of each price that differs by more than the rounding to a cent."""
    rates = {}
    for name, (litellm_name, genai_name) in RATES.items():
        per_token = entry.get(litellm_name)
        per_million = vars(prices).get(genai_name)
        if per_token is None or per_million is None:
            continue

        both = [round(per_token * 1e6, 6), float(getattr(per_million, "base", per_million))]
        if round(abs(both[0] - both[1]), 6) > 0.005:
            rates[name] = both
    return rates


def prices_same_place(kind, name, model):
    """Says whether genai-prices has a price for the place where a model computes.

    At Bedrock it has one for the geographic profiles of commercial regions, and one for all other names.
    """
    is_geographic = name.split(".")[0] in ("us", "eu", "apac", "jp", "au", "ca", "sa", "in")
    is_regional = model.id.startswith("regional.")
    return kind != "bedrock" or is_geographic == is_regional and not name.startswith("us-gov.")


def compare(litellm, when):
    """Returns the rates on which the lists agree, and those of served models on which they don't, by kind/model."""
    by_id = {provider.id: provider for provider in providers}
    models, disputed = {}, {}
    for written, entry in litellm.items():
        service = entry.get("litellm_provider")
        if service not in SERVICES or entry.get("mode") not in ("chat", "responses", "embedding"):
            continue

        kind, provider = SERVICES[service]
        name = written.removeprefix(service + "/").removeprefix(kind + "/")
        if kind == "bedrock" and "/" in name:  # a region or a contract, which no request names
            continue

        model = by_id[provider].find_model(name.lower(), all_providers=providers)
        if model is None:
            continue

        rates = agreed_rates(entry, model.get_prices(when))
        if rates.get("input") and ("output" in rates or entry["mode"] == "embedding"):
            models[kind + "/" + name] = rates

        rates = disputed_rates(entry, model.get_prices(when))
        is_served = entry.get("deprecation_date", "9999") > when.date().isoformat()
        if rates and is_served and prices_same_place(kind, name, model):
            disputed[kind + "/" + name] = rates
    return models, disputed


def main(day, directory, agreed_path, disputed_path):
    package = importlib.metadata.distribution("litellm")
    text = package.locate_file("litellm/model_prices_and_context_window_backup.json").read_text()
    pathlib.Path(directory, "litellm.json").write_text(text)

    listed = [{"id": provider.id, "models": provider.models} for provider in providers]
    pathlib.Path(directory, "genai.json").write_text(json.dumps(listed, default=plain))

    results = compare(json.loads(text), datetime.datetime.fromisoformat(day + "T02:00:00+00:00"))
    for path, models in zip((agreed_path, disputed_path), results):
        lines = [f"{json.dumps(name)}: {json.dumps(rates)}" for name, rates in sorted(models.items())]
        pathlib.Path(path).write_text("{\n" + ",\n".join(lines) + "\n}\n")


if __name__ == "__main__":
    main(*sys.argv[1:])
