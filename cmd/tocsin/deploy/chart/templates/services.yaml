apiVersion: v1
kind: Service
metadata:
  name: {{ include "tocsin.name" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "tocsin.labels" . | nindent 4 }}
    app.kubernetes.io/component: web
  {{- with (.Values.service).annotations }}
  annotations: {{ toJson . }}
  {{- end }}
spec:
  {{- range $key := list "type" "loadBalancerSourceRanges" }}
  {{- with get ($.Values.service | default dict) $key }}
  {{ $key }}: {{ toJson . }}
  {{- end }}
  {{- end }}
  selector: {{- include "tocsin.selector" . | nindent 4 }}
  ports:
    - {name: web, port: 9093, targetPort: web}
    {{- range (.Values.service).extraPorts }}
    - {{ toJson . }}
    {{- end }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ include "tocsin.name" . }}-peers
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "tocsin.labels" . | nindent 4 }}
spec:
  clusterIP: None
  # A pod becomes ready by joining the cluster, so its name must resolve before that.
  publishNotReadyAddresses: true
  selector: {{- include "tocsin.selector" . | nindent 4 }}
  ports:
    - {name: web, port: 9093, targetPort: web}
    - {name: cluster-tcp, port: 9094, protocol: TCP}
    - {name: cluster-udp, port: 9094, protocol: UDP}
