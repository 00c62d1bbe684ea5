# Build it in the repository's root, after `npm run pack` has left the tarball there:
#
#     docker build -f tools/deploy/Dockerfile -t circlet:0.1.0 .
#
# Add --build-arg FLAVOUR=cpu for nodes without a GPU.
FROM node:22-bookworm-slim

COPY circlet-0.3.0.tgz /tmp/
RUN npm install --global /tmp/circlet-0.3.0.tgz && npm cache clean --force

# The GPU build brings its own CUDA libraries.
ARG FLAVOUR=gpu
ENV XDG_CACHE_HOME=/var/cache
RUN circlet install --flavour=$FLAVOUR

# NVIDIA's container runtime then mounts the driver and nvidia-smi.
ENV NVIDIA_DRIVER_CAPABILITIES=compute,utility
WORKDIR /work
ENTRYPOINT ["circlet"]
