package main

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"strings"
	"time"

	cdx "github.com/CycloneDX/cyclonedx-go"
)

// sbom returns the software bill of materials of bin as CycloneDX JSON. It has no serial number,
// which would have to differ between two builds.
func sbom(b *build, bin *binary) ([]byte, error) {
	app := cdx.Component{
		BOMRef: "tocsin", Type: cdx.ComponentTypeApplication, Name: "tocsin", Version: b.version,
		Hashes:     &[]cdx.Hash{{Algorithm: cdx.HashAlgoSHA256, Value: fmt.Sprintf("%x", sha256.Sum256(bin.text))}},
		Licenses:   &cdx.Licenses{{License: &cdx.License{ID: spdxLicense}}},
		Properties: &[]cdx.Property{{Name: "GOOS", Value: bin.os}, {Name: "GOARCH", Value: bin.arch}},
	}
	var (
		components []cdx.Component
		refs       []string
	)
	for _, m := range bin.modules {
		// Vulnerability databases write the version of the standard library without "go".
		url := "pkg:golang/" + m.path + "@" + strings.ReplaceAll(strings.TrimPrefix(m.version, "go"), "+", "%2B")
		components = append(components, cdx.Component{
			BOMRef:     url,
			Type:       cdx.ComponentTypeLibrary,
			Name:       m.path,
			Version:    m.version,
			PackageURL: url,
		})
		refs = append(refs, url)
	}
	bom := cdx.NewBOM()
	bom.Metadata = &cdx.Metadata{Timestamp: b.date.Format(time.RFC3339), Component: &app}
	bom.Components = &components
	bom.Dependencies = &[]cdx.Dependency{{Ref: app.BOMRef, Dependencies: &refs}}
	var text bytes.Buffer
	err := cdx.NewBOMEncoder(&text, cdx.BOMFileFormatJSON).SetPretty(true).EncodeVersion(bom, cdx.SpecVersion1_6)
	return text.Bytes(), err
}
