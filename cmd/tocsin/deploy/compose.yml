# Three Tocsin nodes on one machine. Put alertmanager.yml, and tocsin.yml if you have one, in
# ./config. See `tocsin help install`.
name: tocsin

x-node: &node
  image: localhost/tocsin:0.1.0
  command:
    - --config.file=/etc/alertmanager/alertmanager.yml
    - --storage.path=/alertmanager
    - --web.external-url=http://127.0.0.1:9093 # for the links in notifications
    - --cluster.peer=tocsin1:9094
    - --cluster.peer=tocsin2:9094
    - --cluster.peer=tocsin3:9094
  environment:
    TOCSIN_ADDRESS: unix:///alertmanager/admin.sock # for commands run in the container
  restart: unless-stopped
  stop_grace_period: 30s
  read_only: true
  tmpfs: ["/tmp:mode=1777"] # for a copy of a full or read-only volume; /dev/shm is too small
  cap_drop: [ALL]
  security_opt: [no-new-privileges]
  healthcheck:
    test: [CMD, /bin/tocsin, status, --timeout, 4s]
    interval: 15s

# The host name is the node's name, so it must not change when a container is recreated.
# The whole directory is mounted, because a mounted file goes stale when an editor replaces it.
services:
  tocsin1:
    <<: *node
    hostname: tocsin1
    ports: ["127.0.0.1:9093:9093"]
    volumes: ["./config:/etc/alertmanager:ro", "data1:/alertmanager"]
  tocsin2:
    <<: *node
    hostname: tocsin2
    ports: ["127.0.0.1:9193:9093"]
    volumes: ["./config:/etc/alertmanager:ro", "data2:/alertmanager"]
  tocsin3:
    <<: *node
    hostname: tocsin3
    ports: ["127.0.0.1:9293:9093"]
    volumes: ["./config:/etc/alertmanager:ro", "data3:/alertmanager"]

volumes:
  data1:
  data2:
  data3:
