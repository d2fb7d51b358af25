package notify

import (
	"context"
	"fmt"
	"reflect"
	"strings"
	"time"

	amconfig "github.com/prometheus/alertmanager/config"
	"github.com/prometheus/alertmanager/notify/sns"
	"github.com/prometheus/alertmanager/notify/telegram"

	"tocsin/dispatcher/sandbox"
)

// renderer writes a text about the alerts of data.
type renderer = sandbox.Renderer

// notTemplated reports whether Alertmanager never executes a field of a receiver's
// configuration, although the field may look like a template.
func notTemplated(f reflect.StructField) bool {
	t := f.Type
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	key := yamlKey(f)
	return t.Kind() == reflect.Struct && (strings.HasSuffix(t.PkgPath(), "prometheus/common/config") || strings.HasSuffix(t.PkgPath(), "prometheus/sigv4")) ||
		strings.HasSuffix(key, "_file") || strings.HasPrefix(key, "auth_") || strings.HasSuffix(key, "_token")
}

// withLimits is a receiver whose templates run in the sandbox, and whose texts fit what their
// services take.
func withLimits(rc amconfig.Receiver) amconfig.Receiver {
	v := reflect.ValueOf(&rc).Elem()
	for i := range v.NumField() {
		service, ok := strings.CutSuffix(yamlKey(v.Type().Field(i)), "_configs")
		if !ok {
			continue
		}
		list := reflect.ValueOf(sandbox.WrapAll(v.Field(i).Interface(), notTemplated))
		fits := reflect.MakeSlice(list.Type(), list.Len(), list.Len())
		for at := range list.Len() {
			c := list.Index(at)
			fits.Index(at).Set(fitting(c, variant(service, c.Interface()), ""))
		}
		v.Field(i).Set(fits)
	}
	return rc
}

// fitted is a template that renders text by its field in limits.
func fitted(service, path, text string) string {
	return fmt.Sprintf("{{ %s %q %q %q . }}", fitFunc, service, path, text)
}

// variant is the key in limits of a service as it is configured.
func variant(service string, conf any) string {
	switch c := conf.(type) {
	case *telegram.TelegramConfig:
		if name := service + "." + c.ParseMode; limits[name] != nil {
			return name
		}
	case *sns.SNSConfig:
		if c.PhoneNumber != "" {
			return service + ".PhoneNumber"
		}
	}
	return service
}

// fitting is a configuration whose texts are rendered by a fitter: those of limits
// below path. What it changes is a copy.
func fitting(v reflect.Value, service, path string) reflect.Value {
	if _, ok := limits[service][path]; ok {
		return rewritten(v, func(text string) string { return fitted(service, path, text) })
	}
	switch v.Kind() {
	case reflect.Pointer:
		if v.IsNil() {
			return v
		}
		c := reflect.New(v.Type().Elem())
		c.Elem().Set(fitting(v.Elem(), service, path))
		return c
	case reflect.Slice:
		c := reflect.MakeSlice(v.Type(), v.Len(), v.Len())
		for i := range v.Len() {
			c.Index(i).Set(fitting(v.Index(i), service, path))
		}
		return c
	case reflect.Struct:
		c := reflect.New(v.Type()).Elem()
		c.Set(v)
		for i := range v.NumField() {
			below := strings.TrimPrefix(path+"."+v.Type().Field(i).Name, ".")
			if hasLimits(service, below) {
				c.Field(i).Set(fitting(v.Field(i), service, below))
			}
		}
		return c
	default:
		return v
	}
}

func hasLimits(service, path string) bool {
	for p := range limits[service] {
		if p == path || strings.HasPrefix(p, path+".") {
			return true
		}
	}
	return false
}

// rewritten is a copy of v with all texts in it changed, but for keys and empty ones.
func rewritten(v reflect.Value, by func(string) string) reflect.Value {
	c := reflect.New(v.Type()).Elem()
	c.Set(v)
	switch {
	case v.Kind() == reflect.String && v.Len() > 0:
		c.SetString(by(v.String()))
	case v.Kind() == reflect.Interface && !v.IsNil():
		c.Set(rewritten(v.Elem(), by))
	case v.Kind() == reflect.Slice && !v.IsNil():
		c.Set(reflect.MakeSlice(v.Type(), v.Len(), v.Len()))
		for i := range v.Len() {
			c.Index(i).Set(rewritten(v.Index(i), by))
		}
	case v.Kind() == reflect.Map && !v.IsNil():
		c.Set(reflect.MakeMapWithSize(v.Type(), v.Len()))
		for it := v.MapRange(); it.Next(); {
			c.SetMapIndex(it.Key(), rewritten(it.Value(), by))
		}
	}
	return c
}

// Renderers lets the messages with many alerts take turns on all processors but one. Without
// it, the large groups of one tick are all rendered at once, and a page waits behind them
// each time that it needs a processor. It is safe for concurrent use; nil limits nothing.
type Renderers struct{ turns chan struct{} }

const (
	// manyAlerts take about half a millisecond to render.
	manyAlerts = 32
	// maxTurn ends the turn of a costly message, or of one that waits where that is not seen.
	maxTurn = 50 * time.Millisecond
	// maxTurnWait is how long a message is delayed at most. Then it goes without a turn.
	maxTurnWait = 2 * time.Second
)

// NewRenderers makes the Renderers of a node with so many processors.
func NewRenderers(processors int) *Renderers {
	return &Renderers{make(chan struct{}, max(1, processors-1))}
}

// enter waits for the turn of a message. The caller must call leave, and may do so repeatedly.
func (r *Renderers) enter(ctx context.Context, alerts int) (leave func()) {
	if r == nil || alerts < manyAlerts {
		return func() {}
	}
	select {
	case r.turns <- struct{}{}:
		limit := time.AfterFunc(maxTurn, func() { <-r.turns })
		return func() {
			if limit.Stop() {
				<-r.turns
			}
		}
	case <-time.After(maxTurnWait):
	case <-ctx.Done():
	}
	return func() {}
}
