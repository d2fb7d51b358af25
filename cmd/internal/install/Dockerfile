# Run `make build` first. Then, from the repository root:
#
#   docker build -f cmd/internal/install/Dockerfile -t tocsin .
#   docker run -d --name node1 --network host -v tocsin:/var/lib/tocsin \
#     -v ./alertmanager.yml:/etc/tocsin/alertmanager.yml:ro tocsin
#
# Arguments after the image name replace CMD, so repeat its flags.

# This stage provides the CA certificates and directories that scratch lacks.
FROM debian:stable-slim AS system
RUN apt-get update \
    && apt-get install -y --no-install-recommends ca-certificates \
    && mkdir -p /data /etc/tocsin
COPY cmd/internal/install/payload/alertmanager.yml /etc/tocsin/alertmanager.yml
RUN chmod 0644 /etc/tocsin/alertmanager.yml

FROM scratch
COPY --from=system /etc/ssl/certs/ca-certificates.crt /etc/ssl/certs/ca-certificates.crt
COPY --from=system /etc/tocsin /etc/tocsin
COPY --from=system --chown=65532:65532 --chmod=0700 /data /var/lib/tocsin
COPY --chmod=0755 bin/tocsin /usr/bin/tocsin
USER 65532:65532
VOLUME /var/lib/tocsin
EXPOSE 9093/tcp 9094/tcp 9094/udp
STOPSIGNAL SIGTERM
HEALTHCHECK --interval=15s --timeout=5s --start-period=30s CMD ["/usr/bin/tocsin", "status", "--timeout", "4s"]
ENTRYPOINT ["/usr/bin/tocsin"]
CMD ["server", "--config.file=/etc/tocsin/alertmanager.yml", "--storage.path=/var/lib/tocsin"]
