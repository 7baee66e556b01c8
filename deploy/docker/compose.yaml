# Runs RabbitMQ, PostgreSQL and Overdue, with separate containers for each role:
#
#     cd deploy/docker && ./secrets          # creates the missing passwords in secrets.d
#     docker compose up --build --detach
#
# API:      http://127.0.0.1:8080, with the bearer token in secrets.d/api-token
# Console:  http://127.0.0.1:8081/console, as `admin` with the password in secrets.d/console-password
#
# Attach your order service to the network `overdue_default`. It reaches PostgreSQL and RabbitMQ by the URLs in secrets.d.
# docs/guides/containers.md shows how to close a first order, and how to add a shop file and gateway keys.
name: overdue

x-overdue: &overdue
  image: overdue:0.1.0
  # The service `migrate` builds the image; the others reuse it.
  pull_policy: never
  # Your settings, as OVERDUE_… lines. Variables under `environment` override them.
  env_file: [{ path: ./overdue.env, required: false }]
  environment: &environment
    OVERDUE_DATABASE_URL_FILE: /run/secrets/database-url
    OVERDUE_AMQP_URL_FILE: /run/secrets/amqp-url
    OVERDUE_MANAGEMENT_URL_FILE: /run/secrets/management-url
  secrets: [database-url, amqp-url, management-url]
  # Your shop file and gateway keys.
  volumes: [./secrets.d/credentials:/etc/overdue/credentials:ro]
  # This name reaches a shop's database on the host. Only Docker Desktop defines it by default.
  extra_hosts: [host.docker.internal:host-gateway]
  read_only: true
  # Statements of gateways are downloaded into temporary files.
  tmpfs: ["/tmp:mode=1777"]
  cap_drop: [ALL]
  security_opt: [no-new-privileges:true]
  stop_grace_period: 30s

x-role: &role
  <<: *overdue
  restart: unless-stopped
  depends_on:
    migrate: { condition: service_completed_successfully }
    topology: { condition: service_completed_successfully }

services:
  postgres:
    image: postgres:15
    environment:
      POSTGRES_USER: overdue
      POSTGRES_PASSWORD_FILE: /run/secrets/postgres-password
    secrets: [postgres-password]
    volumes: [postgres:/var/lib/postgresql/data]
    restart: unless-stopped
    # The check uses TCP because PostgreSQL only listens on a Unix socket while it initialises its data.
    healthcheck: { test: [CMD, pg_isready, --host, 127.0.0.1, --username, overdue], interval: 2s, retries: 30 }

  rabbitmq:
    # RabbitMQ supports upgrades to 4.3 only from 4.2. docs/guides/containers.md shows how to upgrade an older volume.
    image: rabbitmq:${RABBITMQ_VERSION:-4.3}-management
    # RabbitMQ names its data directory after the host, so the name must not change.
    hostname: rabbitmq
    # As root, an early health check would create an Erlang cookie that the server cannot read
    # (https://github.com/docker-library/rabbitmq/issues/695).
    user: rabbitmq
    volumes:
      - rabbitmq:/var/lib/rabbitmq
      - ../../rabbitmq/rabbitmq.conf:/etc/rabbitmq/conf.d/20-overdue.conf:ro
      - ../../rabbitmq/advanced.config:/etc/rabbitmq/advanced.config:ro
      - ../../rabbitmq/enabled_plugins:/etc/rabbitmq/enabled_plugins:ro
      - ./secrets.d/rabbitmq-user.conf:/etc/rabbitmq/conf.d/30-user.conf:ro
    restart: unless-stopped
    healthcheck: { test: [CMD, rabbitmq-diagnostics, --quiet, check_port_connectivity], interval: 5s, timeout: 10s, retries: 30 }

  migrate:
    <<: *overdue
    pull_policy: build
    build: { context: ../.., dockerfile: deploy/docker/Dockerfile }
    command: [migrate]
    depends_on: { postgres: { condition: service_healthy } }

  topology:
    <<: *overdue
    command: [topology, declare]
    # This command marks the virtual host as belonging to the database, so it needs the schema.
    depends_on:
      migrate: { condition: service_completed_successfully }
      rabbitmq: { condition: service_healthy }

  relay:
    <<: *role
    command: [run, --only, relay]
    deploy: { replicas: 2 }

  worker:
    <<: *role
    command: [run, --only, worker]
    deploy: { replicas: 2 }

  sweep:
    <<: *role
    command: [run, --only, sweep]
    deploy: { replicas: 2 }

  api:
    <<: *role
    command: [run, --only, api]
    environment:
      <<: *environment
      OVERDUE_API_TOKEN_FILE: /run/secrets/api-token
    secrets: [database-url, amqp-url, management-url, api-token]
    ports: ["127.0.0.1:8080:8080"]

  console:
    <<: *role
    command: [run, --only, console]
    environment:
      <<: *environment
      OVERDUE_CONSOLE_USERS_FILE: /run/secrets/console-users.toml
    secrets: [database-url, amqp-url, management-url, console-users.toml, console-password]
    ports: ["127.0.0.1:8081:8080"]

secrets:
  postgres-password: { file: ./secrets.d/postgres-password }
  database-url: { file: ./secrets.d/database-url }
  amqp-url: { file: ./secrets.d/amqp-url }
  management-url: { file: ./secrets.d/management-url }
  api-token: { file: ./secrets.d/api-token }
  console-users.toml: { file: ./secrets.d/console-users.toml }
  console-password: { file: ./secrets.d/console-password }

volumes:
  postgres:
  rabbitmq:
