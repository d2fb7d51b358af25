package v2

import (
	"cmp"
	"mime"
	"net/http"
	"strings"

	"tocsin/httpapi/respond"
)

// requireJSONBody returns an error if the request's Content-Type is not JSON. It accepts a request
// without a body, which fails later with a better message.
func requireJSONBody(r *http.Request) error {
	if r.ContentLength == 0 && len(r.TransferEncoding) == 0 {
		return nil
	}
	header := cmp.Or(r.Header.Get("Content-Type"), "application/octet-stream")
	mediaType, _, err := mime.ParseMediaType(header)
	if err != nil {
		return requestErrorf(http.StatusBadRequest, "parsing Content-Type header from %q failed, because %v", header, err)
	}
	if mediaType != respond.ContentType {
		return requestErrorf(http.StatusUnsupportedMediaType,
			"unsupported media type %q, only [application/json] are allowed", mediaType)
	}
	return nil
}

// requireAcceptsJSON returns an error if the Accept header excludes JSON.
func requireAcceptsJSON(r *http.Request) error {
	specs := r.Header.Values("Accept")
	if len(specs) == 0 {
		return nil
	}
	for spec := range strings.SplitSeq(strings.Join(specs, ","), ",") {
		mediaType, params, err := mime.ParseMediaType(strings.TrimSpace(spec))
		if err != nil || strings.Trim(params["q"], "0.") == "" && params["q"] != "" {
			continue
		}
		switch mediaType {
		case respond.ContentType, "application/*", "*/*":
			return nil
		}
	}
	if strings.Join(specs, "") == "" {
		return nil
	}
	return requestErrorf(http.StatusNotAcceptable,
		"unsupported media type requested, only [application/json] are available")
}
