// Package firstgc postpones the first garbage collection of a program that imports it.
//
// The packages' initialization allocates enough to start a collection, which frees little and takes a tenth
// of a short command's time. A call in main would come too late. This package imports so little that it is
// initialized before the large libraries.
package firstgc
