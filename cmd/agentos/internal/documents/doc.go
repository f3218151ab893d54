// Package documents has the commands "agentos memory load" and "unload". A load splits the texts in a directory into
// passages, and makes a namespace of the memory hold exactly those.
//
// A passage's key is a hash of its file's relative path and the load's metadata, and a hash of its
// section or text. A load therefore replaces what an earlier one has written, and touches nothing else.
package documents
