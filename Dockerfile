# The operator and the command line, and a base for applications that use the library.
#
# For a reproducible image, pin both bases by digest, and Debian's tini:
#   docker build --build-arg NODE_IMAGE=docker.io/library/node@sha256:... \
#                --build-arg BASE_IMAGE=gcr.io/distroless/cc-debian13@sha256:... \
#                --build-arg TINI_VERSION=0.19.0-3+b8 .
# All else is in package-lock.json.
ARG NODE_IMAGE=docker.io/library/node:26-trixie-slim
ARG BASE_IMAGE=gcr.io/distroless/cc-debian13:nonroot
# All commands run in this image, on the builder's own architecture. So other architectures need no emulation.
ARG BUILD_IMAGE=${NODE_IMAGE}
# BuildKit sets both. Other builders may need them as arguments, such as --build-arg BUILDER_PLATFORM=linux/amd64.
# The names are our own, because current buildah and podman reject a redefinition of BUILDPLATFORM.
# Every stage names its platform, because buildah 1.28 would otherwise keep that of the previous stage.
ARG BUILDER_PLATFORM=$BUILDPLATFORM
ARG IMAGE_PLATFORM=$TARGETPLATFORM

FROM --platform=$BUILDER_PLATFORM ${BUILD_IMAGE} AS build
WORKDIR /source
COPY package.json package-lock.json .npmrc ./
RUN npm ci --ignore-scripts
COPY tsconfig.json ./
COPY harness/util/commit.ts harness/util/
COPY scripts/build.ts scripts/page.ts scripts/tsconfig.declarations.json scripts/
COPY src src
ARG COMMIT=
# Without what only people and compilers read.
RUN LEASEHOLD_BUILD_COMMIT=$COMMIT npm run build && find dist -name '*.map' -delete -o -name '*.d.ts' -delete

FROM --platform=$IMAGE_PLATFORM ${NODE_IMAGE} AS node

FROM --platform=$BUILDER_PLATFORM ${BUILD_IMAGE} AS application
ARG TARGETARCH
ARG TINI_VERSION=
WORKDIR /packages
# Scanners find the Debian packages of a distroless image in status.d.
RUN architecture=${TARGETARCH:-$(dpkg --print-architecture)} \
 && dpkg --add-architecture "$architecture" \
 && apt-get update \
 && apt-get download "coreutils:$architecture" "libatomic1:$architecture" \
      "tini:$architecture${TINI_VERSION:+=$TINI_VERSION}" \
 && mkdir status.d \
 && for name in coreutils libatomic1 tini; do \
      dpkg --extract "$name"_*.deb . && dpkg --field "$name"_*.deb > "status.d/$name" || exit; \
    done
COPY --from=node /usr/local/bin/node node
RUN version=$(grep -aoPm1 'nodejs.org/download/release/v\K[0-9.]+(?=/node-v[0-9.]+\.tar)' node) \
 && printf '{"bomFormat":"CycloneDX","specVersion":"1.5","components":[%s]}\n' \
      "{\"type\":\"application\",\"name\":\"node\",\"version\":\"$version\",\"purl\":\"pkg:generic/node@$version\"}" \
      > node.cdx.json
WORKDIR /app/node_modules/leasehold
COPY package.json LICENSE ./
COPY --from=build /source/dist dist
RUN mkdir /app/node_modules/.bin \
 && ln -s ../leasehold/dist/cli/main.js /app/node_modules/.bin/leasehold \
 && ln -s ../leasehold/dist/cli/kubectl-plugin.js /app/node_modules/.bin/kubectl-leasehold

FROM --platform=$IMAGE_PLATFORM ${BASE_IMAGE}
COPY --from=node /usr/local/bin/node /usr/local/bin/node
# Node needs libatomic, which distroless lacks. Its licence is that of libgcc, which the base has.
COPY --from=application /packages/usr/lib /usr/lib
# Process 1: Node does not reap orphans. And env, as that is what scripts of npm begin with.
COPY --from=application /packages/usr/bin/tini-static /usr/local/bin/tini
COPY --from=application /packages/usr/bin/env /usr/bin/env
# Their licences. That of env refers to the GPL.
COPY --from=node /usr/local/LICENSE /usr/share/doc/node/copyright
COPY --from=application /packages/usr/share/doc/tini/copyright /usr/share/doc/tini/copyright
COPY --from=application /packages/usr/share/doc/coreutils/copyright /usr/share/doc/coreutils/copyright
COPY --from=application /usr/share/common-licenses /usr/share/common-licenses
COPY --from=application /packages/status.d /var/lib/dpkg/status.d
COPY --from=application /packages/node.cdx.json /usr/share/doc/node/node.cdx.json
COPY --from=application /app /app
ARG VERSION=dev
ARG COMMIT=
LABEL org.opencontainers.image.title="leasehold" \
      org.opencontainers.image.description="Distributed locks and leader election on Kubernetes Leases" \
      org.opencontainers.image.licenses="Apache-2.0" \
      org.opencontainers.image.version="${VERSION}" \
      org.opencontainers.image.revision="${COMMIT}"
ENV NODE_ENV=production \
    PATH=/app/node_modules/.bin:/usr/local/bin:/usr/bin:/bin
WORKDIR /app
# A number, so that the kubelet can see that it is not root.
USER 65532:65532
ENTRYPOINT ["tini", "--", "leasehold"]
CMD ["--help"]
