# Build it in the repository's root, after `npm run pack` has left the tarball there:
#
#     docker build -f tools/deploy/Dockerfile -t circlet:0.7.0 .
#
# Add --build-arg FLAVOUR=cpu for nodes without a GPU.
FROM node:26-bookworm-slim

# Without fontconfig-config, drawing a report prints an error that does no harm.
RUN apt-get update && apt-get install -y --no-install-recommends fontconfig-config && rm -rf /var/lib/apt/lists/*

# The lock file pins every dependency, and no install script runs.
WORKDIR /opt/circlet
COPY circlet-0.7.0.tgz package-lock.json ./
RUN tar -xzf circlet-*.tgz --strip-components=1 --no-same-owner && rm circlet-*.tgz \
  && npm ci --omit=dev --ignore-scripts --no-audit --no-fund && npm cache clean --force \
  && chmod +x packages/circlet/bin/circlet.js && ln -s /opt/circlet/packages/circlet/bin/circlet.js /usr/local/bin/circlet

# The GPU build brings its own CUDA libraries. Any user may write to the home folder, the caches and the working folder,
# because a cluster may choose the user.
ARG FLAVOUR=gpu
ENV HOME=/home/circlet XDG_CACHE_HOME=/var/cache
RUN circlet install --flavour=$FLAVOUR && mkdir -p /home/circlet /work \
  && chmod 1777 /home/circlet /work /var/cache /var/cache/circlet /var/cache/circlet/tensorflow

# NVIDIA's container runtime then mounts the driver and nvidia-smi.
ENV NVIDIA_DRIVER_CAPABILITIES=compute,utility
USER 1000:1000
WORKDIR /work
ENTRYPOINT ["circlet"]
