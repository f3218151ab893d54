"""Downloads files of a model from huggingface.co: download.py DIRECTORY REPOSITORY REVISION FILE..."""

import sys

from huggingface_hub import hf_hub_download

directory, repository, revision, *files = sys.argv[1:]
for file in files:
    hf_hub_download(repository, file, revision=revision, local_dir=directory, token=False)
