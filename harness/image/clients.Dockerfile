# Python, Java and the drivers of harness/clients, on the base of the project's own build.
ARG NODE_IMAGE=docker.io/library/node:26-trixie-slim
ARG PROJECT_IMAGE
FROM ${PROJECT_IMAGE} AS project

FROM ${NODE_IMAGE}
RUN apt-get update \
 && apt-get install --yes --no-install-recommends openjdk-25-jre-headless \
 && apt-get clean
# Debian has no Python 3.15, so project.ts installs it from conda-forge into the build context.
COPY python /opt/python
# The bytecode that comes with it is stale, so each Pod would compile the standard library at its start.
RUN ln -s /opt/python/bin/python3 /usr/local/bin/python3 \
 && python3 -m compileall -q -f -x site-packages --invalidation-mode unchecked-hash /opt/python/lib/python3.15
COPY --from=project /app /app
COPY drivers /drivers
