// Package file keeps the files that tenants upload for their runs: images, documents and texts that messages refer to by id.
//
// The bytes pass through the replicated store in pieces, so that an upload needs little memory and holds up no other writer. A file
// exists once its last piece is stored and its record is written; until then it is an upload, which disappears when it is given up or
// when its time is over. A file goes a certain time after its last use, but never while an unfinished run names it.
//
// If the cluster has a bucket, the pieces go there instead: see package bucket.
//
// A file that comes with another organisation's run is reserved first, and deleted when that run and its children have ended.
package file
