# The operator and the command line, and a base for applications that use the library.
#
# For the same image again, pin both bases by digest, and Debian's tini, which is the newest else:
#   docker build --build-arg NODE_IMAGE=docker.io/library/node@sha256:... \
#                --build-arg BASE_IMAGE=gcr.io/distroless/cc-debian13@sha256:... \
#                --build-arg TINI_VERSION=0.19.0-3+b8 .
# All else is in package-lock.json.
ARG NODE_IMAGE=docker.io/library/node:24-trixie-slim
ARG BASE_IMAGE=gcr.io/distroless/cc-debian13:nonroot

FROM ${NODE_IMAGE} AS build
WORKDIR /source
COPY package.json package-lock.json .npmrc ./
RUN npm ci --ignore-scripts
COPY tsconfig.json ./
COPY scripts/build.ts scripts/page.ts scripts/
COPY src src
# Without what only people and compilers read.
RUN npm run build && find dist -name '*.map' -delete -o -name '*.d.ts' -delete

FROM ${NODE_IMAGE} AS application
ARG TINI_VERSION=
RUN apt-get update && apt-get install --yes --no-install-recommends "tini${TINI_VERSION:+=$TINI_VERSION}"
WORKDIR /app/node_modules/leasehold
COPY package.json LICENSE ./
COPY --from=build /source/dist dist
RUN mkdir /app/node_modules/.bin \
 && ln -s ../leasehold/dist/cli/main.js /app/node_modules/.bin/leasehold \
 && ln -s ../leasehold/dist/cli/kubectl-plugin.js /app/node_modules/.bin/kubectl-leasehold

FROM ${BASE_IMAGE}
ARG VERSION=dev
LABEL org.opencontainers.image.title="leasehold" \
      org.opencontainers.image.description="Distributed locks and leader election on Kubernetes Leases" \
      org.opencontainers.image.licenses="Apache-2.0" \
      org.opencontainers.image.version="${VERSION}"
COPY --from=application /usr/local/bin/node /usr/local/bin/node
# Process 1: Node does not reap orphans. And env, as that is what scripts of npm begin with.
COPY --from=application /usr/bin/tini-static /usr/local/bin/tini
COPY --from=application /usr/bin/env /usr/bin/env
# Their licences. That of env refers to the GPL.
COPY --from=application /usr/local/LICENSE /usr/share/doc/node/copyright
COPY --from=application /usr/share/doc/tini/copyright /usr/share/doc/tini/copyright
COPY --from=application /usr/share/doc/coreutils/copyright /usr/share/doc/coreutils/copyright
COPY --from=application /usr/share/common-licenses /usr/share/common-licenses
COPY --from=application /app /app
ENV NODE_ENV=production \
    PATH=/app/node_modules/.bin:/usr/local/bin:/usr/bin:/bin
WORKDIR /app
# A number, so that the kubelet can see that it is not root.
USER 65532:65532
ENTRYPOINT ["tini", "--", "leasehold"]
CMD ["--help"]
