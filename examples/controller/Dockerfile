ARG NODE_IMAGE=docker.io/library/node:26-trixie-slim
FROM ${NODE_IMAGE}
# Node does not reap orphans, so tini is process 1.
RUN apt-get update && apt-get install --yes --no-install-recommends tini && rm -rf /var/lib/apt/lists/*
WORKDIR /app
COPY package.json package-lock.json ./
COPY vendor vendor
RUN npm ci --omit=dev && npm cache clean --force
COPY *.ts ./
# runAsNonRoot needs a numeric user.
USER 1000:1000
# `leasehold run` releases the Lease after 3 s if the controller crashes.
ENTRYPOINT ["tini", "--", "node_modules/.bin/leasehold", "run", "--"]
CMD ["node", "main.ts"]
