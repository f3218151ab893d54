// Package sse reads server-sent events (WHATWG HTML, section 9.2). It returns the data byte for byte as it was sent,
// limits the size of a frame, and never returns a frame that was cut off.
//
// Every reader of the API's event streams uses it. It differs from a browser in one respect: an id belongs only to its
// own frame and is not carried over to later ones, because the API distinguishes stored events from transient ones by
// whether the frame has an id.
package sse
