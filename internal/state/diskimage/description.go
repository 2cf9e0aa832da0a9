package diskimage

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"math"
)

const (
	// Format is the version of a description.
	Format = 1

	maxLength = 32 << 20 // of a description
	maxValues = 1 << 20  // in its JSON; enough for 250,000 tables
	levels    = 7        // of a Badger database
)

// Description lists the tables of an image. It has no file names, so a peer cannot choose a path.
type Description struct {
	Format      int `json:"format"`
	StoreFormat int `json:"store_format"` // the format in the file STATE
	// Lineage ties the file IMAGE to the file STATE.
	Lineage   string     `json:"lineage,omitempty"`
	Data      []byte     `json:"data"`      // of the checkpoint
	Databases []Database `json:"databases"` // the task's database, and then those of segments
}

// Database is the task's database if Born is 0, and else that of a segment.
type Database struct {
	Slot    uint16  `json:"slot,omitempty"`
	Segment int64   `json:"segment,omitempty"`
	Born    uint64  `json:"born,omitempty"` // the checkpoint that created the database
	Tables  []Table `json:"tables"`         // in ascending order of id
}

// Table is a file of a database.
type Table struct {
	ID           uint64 `json:"id"`
	Level        uint8  `json:"level"`
	IsCompressed bool   `json:"snappy,omitempty"`
	Size         int64  `json:"size"`
}

// Size returns the bytes of all tables.
func (d *Description) Size() (n int64) {
	for _, db := range d.Databases {
		for _, t := range db.Tables {
			n += t.Size
		}
	}
	return n
}

// Encode returns the description as JSON, after its length and checksum.
func (d *Description) Encode() []byte {
	text, _ := json.Marshal(d) // it cannot fail for these types
	b := binary.BigEndian.AppendUint32(nil, uint32(len(text)))
	b = binary.BigEndian.AppendUint32(b, crc32.ChecksumIEEE(text))
	return append(b, text...)
}

// ReadDescription reads what Encode returned, and no byte more.
func ReadDescription(r io.Reader) (*Description, error) {
	d := new(Description)
	if err := d.read(r); err != nil {
		return nil, fmt.Errorf("read the description of an image: %w", err)
	}
	return d, nil
}

func (d *Description) read(r io.Reader) error {
	var head [8]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return err
	}
	length := binary.BigEndian.Uint32(head[:])
	if length > maxLength {
		return fmt.Errorf("it has %d bytes, and the limit is %d", length, maxLength)
	}
	text := make([]byte, length)
	if _, err := io.ReadFull(r, text); err != nil {
		return err
	}
	if crc32.ChecksumIEEE(text) != binary.BigEndian.Uint32(head[4:]) {
		return errors.New("it has a wrong checksum")
	}
	// A list element of two bytes decodes to a whole struct, so maxLength alone allows gigabytes.
	if n := bytes.Count(text, []byte(",")); n > maxValues {
		return fmt.Errorf("it has %d values, and the limit is %d", n, maxValues)
	}
	if err := json.Unmarshal(text, d); err != nil {
		return err
	}
	return d.check()
}

// check rejects numbers on which Badger would panic or terminate the process.
func (d *Description) check() error {
	if d.Format != Format {
		return fmt.Errorf("its format is %d, and this program knows format %d", d.Format, Format)
	}
	if len(d.Databases) == 0 || d.Databases[0].Born != 0 {
		return errors.New("it lacks the task's database")
	}
	for _, db := range d.Databases {
		if len(db.Tables) == 0 {
			return errors.New("it has a database without tables")
		}
		var last uint64
		for _, t := range db.Tables {
			isValidID := last < t.ID && t.ID < math.MaxUint32
			isValidSize := 0 < t.Size && t.Size <= math.MaxUint32
			if !isValidID || !isValidSize || t.Level >= levels {
				return fmt.Errorf("it has an invalid table: %+v", t)
			}
			last = t.ID
		}
	}
	return nil
}
