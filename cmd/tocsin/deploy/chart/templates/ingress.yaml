{{- if .Values.ingress.enabled -}}
{{- $url := required "ingress.enabled needs a host name: set externalURL, such as https://alerts.example.com" .Values.externalURL -}}
{{- $host := (urlParse $url).hostname -}}
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: {{ include "tocsin.name" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "tocsin.labels" . | nindent 4 }}
  annotations: {{ toJson .Values.ingress.annotations }}
spec:
  {{- with .Values.ingress.className }}
  ingressClassName: {{ quote . }}
  {{- end }}
  {{- with .Values.ingress.tlsSecret }}
  tls:
    - {hosts: [{{ quote $host }}], secretName: {{ quote . }}}
  {{- end }}
  rules:
    - host: {{ quote $host }}
      http:
        paths:
          - path: {{ include "tocsin.prefix" . | default "/" | quote }}
            pathType: Prefix
            backend:
              service: {name: {{ include "tocsin.name" . }}, port: {name: web}}
{{- end }}
