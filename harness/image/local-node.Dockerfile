# Replaces the official Node image of another architecture. The build only copies these two files from it.
FROM scratch
COPY package/bin/node /usr/local/bin/node
COPY package/LICENSE /usr/local/LICENSE
