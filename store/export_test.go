package store

// ReadHeader reads the header of a snapshot.
var ReadHeader = readHeader
