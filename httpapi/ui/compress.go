package ui

import (
	"io"
	"net"
	"strings"
	"sync"

	"github.com/klauspost/compress/gzip"
	"github.com/labstack/echo/v4"
)

// gzipWriters keeps compressors for reuse, because each has large tables.
var gzipWriters = sync.Pool{New: func() any { return gzip.NewWriter(io.Discard) }}

// send responds with the joined parts, compressed if the browser accepts that. Echo's middleware takes
// several times as long, and resets a compressor even for the 304 that answers most polls.
func send(c echo.Context, status int, contentType string, parts ...[]byte) error {
	res, body := c.Response(), net.Buffers(parts)
	res.Header().Set(echo.HeaderContentType, contentType)
	res.Header().Add(echo.HeaderVary, echo.HeaderAcceptEncoding)
	if !strings.Contains(c.Request().Header.Get(echo.HeaderAcceptEncoding), "gzip") {
		res.WriteHeader(status)
		_, err := body.WriteTo(res)
		return err
	}
	res.Header().Set(echo.HeaderContentEncoding, "gzip")
	res.WriteHeader(status)
	w := gzipWriters.Get().(*gzip.Writer)
	defer gzipWriters.Put(w)
	w.Reset(res)
	if _, err := body.WriteTo(w); err != nil {
		return err
	}
	return w.Close()
}
