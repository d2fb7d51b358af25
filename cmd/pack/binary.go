package main

import (
	"bytes"
	"debug/buildinfo"
	"fmt"
	"os"
	"runtime/debug"
	"slices"
)

// binary is an executable for one platform, with the modules that are linked into it.
type binary struct {
	os, arch string
	text     []byte
	sources
}

// readBinary reads the executable at path. It fails if the executable was built from other module
// versions than the repository has now, because the notices would then describe the wrong code.
func readBinary(path string) (*binary, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	info, err := buildinfo.Read(bytes.NewReader(text))
	if err != nil {
		return nil, err
	}
	settings := map[string]string{}
	for _, s := range info.Settings {
		settings[s.Key] = s.Value
	}
	b := &binary{os: settings["GOOS"], arch: settings["GOARCH"], text: text}
	if b.sources, err = listSources(info.Path, b.os, b.arch); err != nil {
		return nil, err
	}
	return b, b.checkCovers(info)
}

// checkCovers returns an error if info names a module version that s lacks.
func (s sources) checkCovers(info *debug.BuildInfo) error {
	for _, dep := range append([]*debug.Module{{Path: stdlib, Version: info.GoVersion}}, info.Deps...) {
		if !slices.ContainsFunc(s.modules, func(m module) bool { return m.path == dep.Path && m.version == dep.Version }) {
			return fmt.Errorf("the binary links %s %s, but the sources do not\nHint: build the binary again", dep.Path, dep.Version)
		}
	}
	return nil
}
