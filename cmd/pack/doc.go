// Command pack turns tocsin binaries into the artifacts that users install.
//
//	pack packages -version V -out DIR  BINARY...   Debian and RPM packages
//	pack image    -version V -out FILE BINARY...   an OCI archive with one image per binary
//	pack release  -version V -out DIR  BINARY...   archives, packages, SBOMs and sha256sums.txt
//
// It must run inside the repository, because it collects the licenses from the sources that the
// binaries were built from. Every artifact contains those licenses. If SOURCE_DATE_EPOCH is set,
// the same binaries always give the same bytes.
//
// The packages contain the files listed by package install, and are assembled by nfpm. nfpm has its
// own module file, nfpm.mod, because its many dependencies would otherwise raise the versions of
// Tocsin's. The libraries for images and SBOMs are in go.mod, and only this command may import them.
package main
