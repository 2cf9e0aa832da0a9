// Package peercopy fills an empty replica with the files of another instance, so that it reads only
// the tails of its changelogs.
//
// One HTTP response carries an image (package diskimage): its description, and then its tables.
// The sender pins the tables as long as the response lasts, so nothing needs a lease or a clean-up.
//
//  1. The receiver asks the standbys of the task, and then its owner. It names the task by its
//     stores, because the numbers of tasks differ between builds.
//  2. It checks the description against the changelogs, before it downloads any table.
//  3. The store checks each block, and installs the tables.
//  4. The receiver reads the committed offsets again, and opens the copy like any old disk. With
//     the earlier offsets, a table whose source is its changelog would be ahead, and be wiped.
//
// After any failure the receiver asks the next peer. If none is left, it replays the changelogs.
//
// # Responses
//
//	200  the image
//	404  no image: the stores are elsewhere, behind, or small; or the peer has no such route
//	429  the peer is sending another image; ask again
//	503  the peer is opening the task; ask again
package peercopy
