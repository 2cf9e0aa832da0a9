package badgerstore

import (
	"encoding/binary"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"sync"

	"github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/options"
	"github.com/dgraph-io/badger/v4/pb"
	"github.com/dgraph-io/badger/v4/table"
	"google.golang.org/protobuf/proto"
)

// manifest is Badger's list of tables. Its file has manifestHead, and sets of changes.
type manifest struct {
	*sync.Mutex
	file    **os.File
	content *badger.Manifest // from which a flush writes the file anew, once that is long
}

// manifestHead is a magic number, and the version of the format.
const manifestHead = "Bdgr\x00\x00\x00\x08"

// appendChanges appends a set of changes, after its length and checksum.
func appendChanges(dst []byte, changes []*pb.ManifestChange) ([]byte, error) {
	set, err := proto.Marshal(&pb.ManifestChangeSet{Changes: changes})
	dst = binary.BigEndian.AppendUint32(dst, uint32(len(set)))
	return append(binary.BigEndian.AppendUint32(dst, checksum(set)), set...), err
}

// change adds and removes tables at once. An error other than ErrCorrupt changes nothing.
// It does not sync: ENDS shows if the change is lost, and an image needs no manifest.
func (m manifest) change(creations []*pb.ManifestChange, removed []*table.Table) error {
	changes := slices.Clone(creations)
	for _, t := range removed {
		changes = append(changes, &pb.ManifestChange{Id: t.ID(), Op: pb.ManifestChange_DELETE})
	}
	b, err := appendChanges(nil, changes)
	if err != nil {
		return err
	}
	m.Lock()
	defer m.Unlock()
	if n, err := (*m.file).Write(b); err != nil {
		if end, e := (*m.file).Seek(-int64(n), io.SeekCurrent); n > 0 && (e != nil || (*m.file).Truncate(end) != nil) {
			err = fmt.Errorf("%w: %w", ErrCorrupt, err)
		}
		return fmt.Errorf("note new tables in the manifest: %w", err)
	}
	for _, c := range creations {
		m.content.Tables[c.Id] = badger.TableManifest{Level: uint8(c.Level),
			Compression: options.CompressionType(c.Compression)}
	}
	for _, t := range removed {
		delete(m.content.Tables, t.ID())
		for _, l := range m.content.Levels {
			delete(l.Tables, t.ID()) // flushes add to these sets, and nothing reads them
		}
	}
	m.content.Creations += len(creations)
	m.content.Deletions += len(removed)
	return nil
}

// tables returns the current tables by id.
func (m manifest) tables() map[uint64]badger.TableManifest {
	m.Lock()
	defer m.Unlock()
	return maps.Clone(m.content.Tables)
}

func (m manifest) sync() error {
	m.Lock()
	defer m.Unlock()
	return syncFile(*m.file)
}
