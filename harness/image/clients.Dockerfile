# Python, Java and the drivers of harness/clients, on the base of the project's own build.
ARG NODE_IMAGE=docker.io/library/node:24-trixie-slim
ARG PROJECT_IMAGE
FROM ${PROJECT_IMAGE} AS project

FROM ${NODE_IMAGE}
RUN apt-get update \
 && apt-get install --yes --no-install-recommends python3 default-jre-headless \
 && apt-get clean
COPY --from=project /app /app
COPY drivers /drivers
