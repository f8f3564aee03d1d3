# In the place of the official image of Node, where no registry can be reached: a Debian of
# debootstrap, and the Node and the npm of this machine.
FROM scratch
ADD debian.tar /
RUN apt-get update && apt-get install --yes --no-install-recommends libatomic1 && apt-get clean
COPY node /usr/local/bin/node
COPY npm /usr/local/lib/node_modules/npm
COPY authorities.crt /etc/ssl/certs/ca-certificates.crt
RUN echo 'The official image has the licence of Node here.' > /usr/local/LICENSE \
 && ln -s ../lib/node_modules/npm/bin/npm-cli.js /usr/local/bin/npm \
 && ln -s ../lib/node_modules/npm/bin/npx-cli.js /usr/local/bin/npx
ENV PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin \
    NODE_EXTRA_CA_CERTS=/etc/ssl/certs/ca-certificates.crt
