# The examples as Pods run them: on the image of leasehold, with clients of PostgreSQL and Redis.
#   docker build -t registry.example.com/leasehold .
#   docker build -t registry.example.com/leasehold-examples \
#     --build-arg LEASEHOLD_IMAGE=registry.example.com/leasehold examples
ARG NODE_IMAGE=docker.io/library/node:26-trixie-slim
ARG LEASEHOLD_IMAGE

FROM ${NODE_IMAGE} AS packages
WORKDIR /app
RUN npm init --yes --init-type=module >/dev/null && npm install pg@8 ioredis@6

FROM ${LEASEHOLD_IMAGE}
COPY --from=packages /app/package.json ./
COPY --from=packages /app/node_modules node_modules
# Node takes the types off by itself.
COPY . examples
