# Alertmanager's configuration format. This file seeds an empty cluster; later, `tocsin config apply
# /etc/tocsin/alertmanager.yml` or `systemctl reload tocsin` on one node proposes it to all of them.
# Escalations, heartbeats and teams go into a tocsin.yml beside this file: `tocsin help config`.
# No one is notified yet: name a receiver.
route:
  receiver: nobody
  group_by: [alertname]
receivers:
  - name: nobody
