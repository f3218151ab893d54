// Package bucket keeps the bytes of files in S3-compatible storage. The bytes of one file are a blob,
// and each of its pieces is one sealed object, so that no transfer needs more memory than a piece.
//
// Three rules keep the store and the bucket consistent:
//
//   - A blob is recorded before its first object is written, and completed after its last. Whatever a
//     crash leaves in the bucket is therefore known to the store.
//   - Objects are deleted only after the command that has turned their blob into garbage. Ids are never
//     reused. Nothing depends on listing the bucket, which some servers do incompletely.
//   - Erasure is separate from reclaiming space. Each blob has its own key, which is destroyed with its
//     record. Its objects stay for a grace period, because another copy of the store may still list them.
//
// # Copies of a cluster
//
// The image of a stopped node can't be told from its restart, and a lease would only pick a winner. So
// each leader records a random token, and then writes it to a new marker object: when it begins to lead,
// and daily. If the newest marker has a token that the store doesn't, another copy has written it. Removal
// is then suspended until an operator's put, and one more marker makes the other copy do the same.
//
// Markers are numbered instead of listed, because credentials need not allow listing. An exponential
// search finds the newest, and only the markers on its path are kept: at most 2·log2(n)+1 of n.
//
// The grace period is counted in a leader's monotonic time, while its markers are written and undisputed.
// By the wall clock, a copy that was switched off for a week or has a wrong date would remove objects at once.
//
// Blobs without a key wait for the grace period too, except when their tenant is deleted, since only
// their removal erases them. Two more rules keep a copy from doing that: a recovered cluster starts
// suspended, and a new leader first gives a running original time to respond to its marker.
//
// An old cluster's heartbeat is only read, because an image may have been upgraded while its original wasn't.
package bucket
