# soundini on a CPU. This image is untested. See docs/http-api.md.
FROM python:3.14-slim
ARG PIP_EXTRA_INDEX_URL
ENV PIP_NO_CACHE_DIR=1 PYTHONUNBUFFERED=1 SOUNDINI_HOME=/work/.soundini HF_HOME=/work/.soundini/huggingface HOME=/tmp
# KubeRay before 1.6 calls wget to see whether a pod is ready.
RUN apt-get update && apt-get install --yes --no-install-recommends wget && rm -rf /var/lib/apt/lists/*
COPY . /src
RUN pip install --constraint /src/constraints.txt "/src[demo,web,cluster]" "ray[default]"
WORKDIR /work
ENTRYPOINT ["soundini"]
CMD ["--help"]
