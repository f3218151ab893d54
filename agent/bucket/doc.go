// Package bucket keeps the bytes of files in S3-compatible storage. The bytes of one file are a blob,
// and each of its pieces is one sealed object, so that no transfer needs more memory than a piece.
//
// Three rules keep the store and the bucket consistent:
//
//   - A blob is recorded before its first object is written, and completed after its last. Whatever a
//     crash leaves in the bucket is therefore known to the store.
//   - Objects are deleted only after the command that has turned their blob into garbage. Ids are never
//     reused. Nothing depends on listing the bucket, which some servers do incompletely.
//   - A backup contains the bytes, and restores to a cluster without a bucket. No object has to outlast
//     its file for a backup's sake, and a restored copy can't touch the objects of its original.
package bucket
