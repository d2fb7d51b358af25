// Command pack builds the Debian and RHEL packages.
//
// The packages contain the files listed by package install, and are assembled by nfpm. nfpm has its
// own module file, nfpm.mod, to keep it out of Tocsin's dependencies.
package main
