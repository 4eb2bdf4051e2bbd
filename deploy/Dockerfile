# The server and CLI as one static binary, with no shell and a non-root user. Built by `make image`.
FROM scratch
COPY bin/ /usr/local/bin/
COPY ca-certificates.crt /etc/ssl/certs/
COPY --chown=65532:65532 data/ /var/lib/
USER 65532:65532
WORKDIR /var/lib/conclave
VOLUME /var/lib/conclave
# Port 2379 is open with both commands, `conclave server` and `etcd`.
ENV CONCLAVE_ENDPOINTS=http://127.0.0.1:2379
EXPOSE 7400 7401 2379
HEALTHCHECK --interval=10s --timeout=5s --start-period=30s CMD ["conclave", "endpoint", "health"]
# This needs CONCLAVE_AUTH_REQUIRED=true, or ALLOW_NONE_AUTHENTICATION=yes, which no image may set.
# The retention is explicit, because the default does not apply to the namespaces of an upgraded volume.
CMD ["conclave", "server", "--data-dir", "/var/lib/conclave", "--auto-compaction-retention", "1h", \
     "--listen-client-urls", "http://0.0.0.0:7400", "--listen-etcd-urls", "http://0.0.0.0:2379"]
