#!/usr/bin/python3
"""Writes NAME.thumb.jpg beside each image: thumbnails.py IMAGE...

A broken image does not stop the others. The program needs Pillow (python3-pil).
"""
import sys

from PIL import Image

import fanmill


def make_thumbnail(path: str) -> str:
    try:
        with Image.open(path) as image:
            image.thumbnail((128, 128))
            image.convert("RGB").save(f"{path}.thumb.jpg")
    except OSError as error:
        raise fanmill.Failed(str(error))
    return f"{path}.thumb.jpg"


if __name__ == "__main__":
    status = 0
    with fanmill.local() as cluster:
        for result in cluster.stream(make_thumbnail, sys.argv[1:], inputs=True, task_timeout=60):
            if result.ok:
                print(result.value)
            else:
                print(f"{result.input}: {result.error}", file=sys.stderr)
                status = 1
    sys.exit(status)
