{{- if .Values.serviceMonitor.enabled -}}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ include "tocsin.name" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "tocsin.labels" . | nindent 4 }}
    {{- with .Values.serviceMonitor.labels }}{{ toYaml . | nindent 4 }}{{ end }}
spec:
  selector:
    matchLabels: {{- include "tocsin.selector" . | nindent 6 }}
      app.kubernetes.io/component: web
  endpoints:
    - port: web
      path: "{{ include "tocsin.prefix" . }}/metrics"
      {{- with .Values.serviceMonitor.tokenSecret }}
      authorization: {credentials: {{ toJson . }}}
      {{- end }}
{{- end }}
