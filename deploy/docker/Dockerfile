# Image of Overdue. It contains only the program, its manual, the C library and the certificates of the usual authorities.
#
#     docker build --file deploy/docker/Dockerfile --tag overdue .
#
# RUST is an image with Rust 1.100 or later and a C compiler. If your builds must be reproducible, pin it by digest.
ARG RUST=rust:1.100-bookworm
FROM ${RUST} AS program
WORKDIR /src
COPY . .
RUN scripts/package program /out

FROM scratch
ARG VERSION=0.1.0
ARG REVISION=unknown
LABEL org.opencontainers.image.title="Overdue" \
      org.opencontainers.image.description="Closes unpaid orders when their payment deadline passes" \
      org.opencontainers.image.licenses="MIT OR Apache-2.0" \
      org.opencontainers.image.version="${VERSION}" \
      org.opencontainers.image.revision="${REVISION}"
COPY --from=program /out/root /
USER 65532:65532
# Address for health, readiness and metrics. `overdue healthcheck` sends its request there.
ENV OVERDUE_LISTEN=0.0.0.0:8080
EXPOSE 8080
HEALTHCHECK --interval=10s --timeout=5s --start-period=30s --retries=3 CMD ["/overdue", "healthcheck"]
# On SIGTERM, the program finishes its current work within 20 s.
STOPSIGNAL SIGTERM
ENTRYPOINT ["/overdue"]
CMD ["run", "--only", "relay,worker,sweep"]
