# In the place of distroless, where no registry can be reached: the same Debian packages without a
# package manager.
ARG BUILD
ARG BUILDER_PLATFORM
FROM --platform=$BUILDER_PLATFORM ${BUILD} AS packages
ARG ARCHITECTURE
RUN dpkg --add-architecture "$ARCHITECTURE" \
 && apt-get update \
 && cd /tmp \
 && apt-get download ca-certificates netbase tzdata \
      $(printf "%s:$ARCHITECTURE " base-files gcc-14-base libc6 libgcc-s1 libstdc++6) \
 && for package in *.deb; do dpkg --extract "$package" /root-of-image; done \
 && rm -rf /root-of-image/usr/share/doc \
 && cp /etc/ssl/certs/ca-certificates.crt /root-of-image/etc/ssl/certs/ \
 && printf 'root:x:0:0:root:/root:/sbin/nologin\nnonroot:x:65532:65532:nonroot:/home/nonroot:/sbin/nologin\n' > /root-of-image/etc/passwd \
 && printf 'root:x:0:\nnonroot:x:65532:\n' > /root-of-image/etc/group

FROM scratch
COPY --from=packages /root-of-image /
ENV SSL_CERT_FILE=/etc/ssl/certs/ca-certificates.crt
