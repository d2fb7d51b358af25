package notify

import (
	"net/http"
	"net/url"
	"reflect"
	"unsafe"

	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"
	upstream "github.com/prometheus/alertmanager/notify"
	commoncfg "github.com/prometheus/common/config"

	"tocsin/dispatcher/notify/transport"
)

// This file has all access to the private fields of other libraries. The compiler cannot check it,
// so each function has a test that fails if an upgrade changes the fields. Add to it only if the
// library has no option that does the job.

// clientOf returns the HTTP client inside one of Alertmanager's notifiers, or nil.
//
// Retries depend on the response's status and Retry-After header. The notifiers expose neither, and
// accept no client or round tripper, only options for dialing and TLS. If Alertmanager changes
// the fields, clientOf returns nil, and the integration behaves as in Alertmanager.
func clientOf(i upstream.Integration) *http.Client {
	v := reflect.ValueOf(&i).Elem().FieldByName("notifier")
	if !v.IsValid() {
		return nil
	}
	return searchClient(v, clientDepth)
}

// clientDepth is how many levels of fields searchClient follows. The client belongs either to the
// notifier, or to a bot inside the notifier.
const clientDepth = 2

var httpClientType = reflect.TypeFor[*http.Client]()

func searchClient(v reflect.Value, depth int) *http.Client {
	if !v.CanAddr() {
		return nil
	}
	v = accessible(v)
	for v.Kind() == reflect.Interface && !v.IsNil() {
		v = v.Elem()
	}
	if v.Type() == httpClientType {
		client, _ := v.Interface().(*http.Client)
		return client
	}
	pointsToStruct := v.Kind() == reflect.Pointer && !v.IsNil() && v.Elem().Kind() == reflect.Struct
	if depth == 0 || !pointsToStruct {
		return nil
	}
	if f := v.Elem().FieldByName("client"); f.IsValid() {
		return searchClient(f, depth-1)
	}
	return nil
}

// withConfig returns a copy of one of Alertmanager's notifiers that uses conf, which must have the
// type of the notifier's configuration. The copy shares the HTTP client, which the notifiers'
// constructors cannot do.
func withConfig(i upstream.Integration, conf any) upstream.Notifier {
	original := accessible(reflect.ValueOf(&i).Elem().FieldByName("notifier")).Elem().Elem()
	c := reflect.New(original.Type())
	c.Elem().Set(original)
	accessible(c.Elem().FieldByName("conf")).Set(reflect.ValueOf(conf))
	return c.Interface().(upstream.Notifier)
}

// editAWSClient replaces the AWS SDK's own client in one of Alertmanager's notifiers with the result
// of edit. It does nothing if the notifier has no such client.
func editAWSClient(i upstream.Integration, edit func(*awshttp.BuildableClient) *awshttp.BuildableClient) {
	inner := accessible(reflect.ValueOf(&i).Elem().FieldByName("notifier")).Elem()
	field := reflect.Indirect(inner).FieldByName("client")
	if !field.IsValid() {
		return
	}
	if client, ok := accessible(field).Interface().(*awshttp.BuildableClient); ok {
		accessible(field).Set(reflect.ValueOf(edit(client)))
	}
}

// setProxyFunc sets the function that c.Proxy returns.
func setProxyFunc(c *commoncfg.ProxyConfig, proxy func(*http.Request) (*url.URL, error)) {
	accessible(reflect.ValueOf(c).Elem().FieldByName("proxyFunc")).Set(reflect.ValueOf(proxy))
}

// limitHeaders sets the header size limit of the transport underlying rt. Prometheus's HTTP client
// has no option for it, so the transport is found by following the fields that hold a round
// tripper.
func limitHeaders(rt http.RoundTripper) {
	if t, ok := rt.(*http.Transport); ok {
		t.MaxResponseHeaderBytes = transport.MaxHeaderBytes
		return
	}
	v := reflect.ValueOf(rt)
	if v.Kind() != reflect.Pointer || v.IsNil() || v.Elem().Kind() != reflect.Struct {
		return
	}
	for n := range v.Elem().NumField() {
		if f := v.Elem().Field(n); f.Type().Implements(reflect.TypeFor[http.RoundTripper]()) {
			next, _ := accessible(f).Interface().(http.RoundTripper)
			limitHeaders(next)
		}
	}
}

// accessible returns a readable and settable view of an unexported field.
func accessible(field reflect.Value) reflect.Value {
	return reflect.NewAt(field.Type(), unsafe.Pointer(field.UnsafeAddr())).Elem()
}
