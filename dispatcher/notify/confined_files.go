package notify

import (
	"crypto/sha256"
	"fmt"
	"os"
	"reflect"
	"slices"
	"strconv"
	"strings"

	amconfig "github.com/prometheus/alertmanager/config"
	amcommon "github.com/prometheus/alertmanager/config/common"
	commoncfg "github.com/prometheus/common/config"

	"tocsin/dispatcher/notify/render"
	"tocsin/dispatcher/text/textfile"
)

// The libraries of Prometheus open a file by its path for each message, and follow any link. A path that
// was checked a moment ago can lead elsewhere by then. So they never see the paths of a team's receiver:
// each notifier is built with the files' contents, and is replaced when those change.

// ReadFunc returns the bytes of a file. A nil ReadFunc reads any file.
type ReadFunc func(path string) ([]byte, error)

// secret returns the [textfile.Secret] of a file.
func (read ReadFunc) secret(path string) (string, error) {
	if read == nil {
		return textfile.ReadSecret(path)
	}
	raw, err := read(path)
	return textfile.Secret(raw), err
}

// checksum hashes the contents of files, skipping empty names.
func (read ReadFunc) checksum(files []string) (sum [sha256.Size]byte) {
	if read == nil {
		read = os.ReadFile
	}
	for _, name := range files {
		if name != "" {
			content, _ := read(name) // building the notifier reports the error
			sum = extendSum(sum, content)
		}
	}
	return sum
}

func extendSum(sum [sha256.Size]byte, content []byte) [sha256.Size]byte {
	return sha256.Sum256(append(sum[:], content...))
}

// buildConfined calls build with a copy of rc that has the contents of its files in place of their paths.
func buildConfined(rc amconfig.Receiver, read ReadFunc, build func(amconfig.Receiver) (*notifier, error)) (*notifier, error) {
	in := inliner{read: read}
	if err := in.inline(reflect.ValueOf(&rc).Elem()); err != nil {
		return nil, err
	}
	n, err := build(rc)
	if err != nil {
		return nil, err
	}
	n.readFile, n.secretFiles, n.secretSum = read, in.files, in.sum
	return n, nil
}

// inliner turns settings such as password_file into their inline forms, such as password.
type inliner struct {
	read ReadFunc
	// files lists the files that were read, and sum is their checksum.
	files []string
	sum   [sha256.Size]byte
}

// inline rewrites the settings in v, which must be settable. It copies what v points to, because that is shared.
func (in *inliner) inline(v reflect.Value) error {
	if v.IsZero() {
		return nil
	}
	switch v.Kind() {
	case reflect.Pointer:
		clone := reflect.New(v.Type().Elem())
		clone.Elem().Set(v.Elem())
		v.Set(clone)
		return in.inline(v.Elem())
	case reflect.Slice:
		v.Set(reflect.AppendSlice(reflect.MakeSlice(v.Type(), 0, v.Len()), v))
		for i := range v.Len() {
			if err := in.inline(v.Index(i)); err != nil {
				return err
			}
		}
	case reflect.Map:
		clone := reflect.MakeMap(v.Type())
		for key, value := range v.Seq2() {
			settable := reflect.New(value.Type()).Elem()
			settable.Set(value)
			if err := in.inline(settable); err != nil {
				return err
			}
			clone.SetMapIndex(key, settable)
		}
		v.Set(clone)
	case reflect.Struct:
		return in.inlineFields(v)
	}
	return nil
}

func (in *inliner) inlineFields(v reflect.Value) error {
	for field, value := range v.Fields() {
		var err error
		switch key := render.YAMLKey(field); {
		case !field.IsExported() || value.IsZero():
		case key == "files":
			err = in.inlineHeader(v.Addr().Interface().(*commoncfg.Header))
		case strings.HasSuffix(key, "_file"):
			err = in.inlineValue(v.FieldByName(strings.TrimSuffix(field.Name, "File")), value.String())
			value.SetZero()
		default:
			err = in.inline(value)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (in *inliner) inlineHeader(h *commoncfg.Header) error {
	secrets := make([]commoncfg.Secret, len(h.Files))
	for i, path := range h.Files {
		if err := in.inlineValue(reflect.ValueOf(&secrets[i]).Elem(), path); err != nil {
			return err
		}
	}
	h.Secrets, h.Files = slices.Concat(h.Secrets, secrets), nil
	return nil
}

// inlineValue sets a setting to the contents of a file. Its errors don't quote the contents.
func (in *inliner) inlineValue(setting reflect.Value, path string) error {
	raw, err := in.read(path)
	if err != nil {
		return err
	}
	in.files = append(in.files, path)
	in.sum = extendSum(in.sum, raw)
	switch text := textfile.Secret(raw); {
	case text == "":
		return fmt.Errorf("%s is empty", path)
	case setting.Kind() == reflect.String:
		setting.SetString(text)
	case setting.Type() == reflect.TypeFor[*commoncfg.Secret]():
		setting.Set(reflect.ValueOf(new(commoncfg.Secret(text))))
	case setting.CanInt():
		n, err := strconv.ParseInt(text, 10, 64)
		if err != nil {
			return fmt.Errorf("%s must contain a whole number and nothing else", path)
		}
		setting.SetInt(n)
	default:
		u, err := amcommon.ParseURL(text)
		if err != nil {
			return fmt.Errorf("%s must contain a URL that starts with http:// or https://, and nothing else", path)
		}
		setting.Set(reflect.ValueOf(u).Convert(setting.Type()))
	}
	return nil
}
