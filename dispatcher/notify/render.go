package notify

import (
	"context"
	"errors"
	"fmt"
	htmltemplate "html/template"
	"io"
	"reflect"
	"strings"
	"sync"
	texttemplate "text/template"
	"time"

	amconfig "github.com/prometheus/alertmanager/config"
	"github.com/prometheus/alertmanager/notify/sns"
	"github.com/prometheus/alertmanager/notify/telegram"
	"github.com/prometheus/alertmanager/template"
)

// renderer writes a text about the alerts of data.
type renderer func(data *template.Data) (string, error)

// renderers parse each text once. Alertmanager's templates do that on each use, after
// copying all of their set. Safe for concurrent use.
type renderers struct {
	parse func(text string) (executor, error)
	// whole parses and executes at once, as Alertmanager does.
	whole func(text string, data any) (string, error)

	mu     sync.Mutex
	parsed map[string]executor
}

// executor is a parsed template, for text or for HTML.
type executor interface {
	Execute(w io.Writer, data any) error
}

// errRouteLabels ends a text that asks for routeLabels: that function knows the data
// that it is about, so it is another one each time.
var errRouteLabels = errors.New("routeLabels is used")

func noRouteLabels(string) (string, error) { return "", errRouteLabels }

func textRenderers(set *template.Template, all *texttemplate.Template) *renderers {
	return &renderers{whole: set.ExecuteTextString, parsed: make(map[string]executor), parse: func(text string) (executor, error) {
		t, err := all.Clone()
		if err != nil {
			return nil, err
		}
		return t.New("").Funcs(texttemplate.FuncMap{"routeLabels": noRouteLabels}).Parse(text)
	}}
}

func pageRenderers(set *template.Template, all *htmltemplate.Template) *renderers {
	return &renderers{whole: set.ExecuteHTMLString, parsed: make(map[string]executor), parse: func(text string) (executor, error) {
		t, err := all.Clone()
		if err != nil {
			return nil, err
		}
		return t.New("").Funcs(htmltemplate.FuncMap{"routeLabels": noRouteLabels}).Parse(text)
	}}
}

func (r *renderers) of(text string) renderer {
	return func(data *template.Data) (string, error) {
		t, err := r.get(text)
		if err != nil {
			return "", err
		}
		var b strings.Builder
		if err = t.Execute(&b, data); errors.Is(err, errRouteLabels) {
			return r.whole(text, data)
		}
		return b.String(), err
	}
}

func (r *renderers) get(text string) (executor, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if t, ok := r.parsed[text]; ok {
		return t, nil
	}
	t, err := r.parse(text)
	if err == nil {
		r.parsed[text] = t
	}
	return t, err
}

// withLimits is a receiver whose texts fit what their services take.
func withLimits(rc amconfig.Receiver) amconfig.Receiver {
	v := reflect.ValueOf(&rc).Elem()
	for i := range v.NumField() {
		service, ok := strings.CutSuffix(yamlKey(v.Type().Field(i)), "_configs")
		if !ok {
			continue
		}
		list := v.Field(i)
		fits := reflect.MakeSlice(list.Type(), list.Len(), list.Len())
		for at := range list.Len() {
			c := list.Index(at)
			fits.Index(at).Set(fitting(c, variant(service, c.Interface()), ""))
		}
		list.Set(fits)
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
