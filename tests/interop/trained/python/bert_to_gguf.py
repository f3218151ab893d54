"""Converts a BERT checkpoint for sentence embeddings to GGUF: bert_to_gguf.py DIRECTORY OUTPUT.

The result has mean pooling and 16-bit matrices. Unlike llama.cpp's own converter, this needs no PyTorch.
"""

import json
import sys
from pathlib import Path

import gguf
import numpy as np


def add_architecture(out, config):
    out.add_block_count(config["num_hidden_layers"])
    out.add_context_length(config["max_position_embeddings"])
    out.add_embedding_length(config["hidden_size"])
    out.add_feed_forward_length(config["intermediate_size"])
    out.add_head_count(config["num_attention_heads"])
    out.add_layer_norm_eps(config["layer_norm_eps"])
    out.add_causal_attention(False)
    out.add_pooling_type(gguf.PoolingType.MEAN)
    out.add_file_type(gguf.LlamaFileType.MOSTLY_F16)
    out.add_token_type_count(config["type_vocab_size"])


def is_special(token):
    return token.startswith("[") and token.endswith("]")


def respell(token):
    """BERT marks the pieces that continue a word, and llama.cpp those that begin one."""
    if is_special(token):
        return token
    if token.startswith("##"):
        return token[2:]
    return "\u2581" + token


def add_tokenizer(out, vocabulary):
    out.add_tokenizer_model("bert")
    out.add_token_list([respell(token) for token in vocabulary])
    out.add_token_types([gguf.TokenType.CONTROL if is_special(token) else gguf.TokenType.NORMAL for token in vocabulary])
    out.add_bos_token_id(vocabulary.index("[CLS]"))
    out.add_eos_token_id(vocabulary.index("[SEP]"))
    out.add_sep_token_id(vocabulary.index("[SEP]"))
    out.add_unk_token_id(vocabulary.index("[UNK]"))
    out.add_pad_token_id(vocabulary.index("[PAD]"))


def read_tensors(path):
    """Yields the name and the values of each float32 tensor of a safetensors file."""
    raw = np.memmap(path, mode="r")
    start = 8 + int(raw[:8].view("<u8")[0])
    for name, entry in json.loads(bytes(raw[8:start])).items():
        if entry.get("dtype") == "F32":
            first, last = entry["data_offsets"]
            yield name, raw[start + first : start + last].view("<f4").reshape(entry["shape"])


def add_tensors(out, config, path):
    names = gguf.get_tensor_name_map(gguf.MODEL_ARCH.BERT, config["num_hidden_layers"])
    for name, weights in read_tensors(path):
        if name.startswith("pooler."):  # mean pooling replaces it
            continue

        name = names.get_name(name, try_suffixes=(".weight", ".bias"))
        needs_float32 = name in ("position_embd.weight", "token_types.weight")
        if weights.ndim == 2 and not needs_float32:
            weights = weights.astype("<f2")
        out.add_tensor(name, weights)


def main(source, output):
    config = json.loads((source / "config.json").read_text())
    vocabulary = (source / "vocab.txt").read_text(encoding="utf-8").removesuffix("\n").split("\n")

    out = gguf.GGUFWriter(output, "bert")
    add_architecture(out, config)
    add_tokenizer(out, vocabulary)
    add_tensors(out, config, source / "model.safetensors")

    out.write_header_to_file()
    out.write_kv_data_to_file()
    out.write_tensors_to_file()
    out.close()


main(Path(sys.argv[1]), sys.argv[2])
