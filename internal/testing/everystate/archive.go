package everystate

import (
	"archive/zip"
	"bytes"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"time"
)

// A killed instance leaves gigabytes of logs that Badger has allocated, and not yet written. So a
// file in an archive ends at its first block of zeros, and its comment has the size.
const block = 64 << 10

// Pack returns a directory as a zip archive.
func Pack(dir string) ([]byte, error) {
	var packed bytes.Buffer
	archive := zip.NewWriter(&packed)
	err := fs.WalkDir(os.DirFS(dir), ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		info, err := entry.Info()
		if err != nil {
			return err
		}
		content, err := readWritten(filepath.Join(dir, name))
		if err != nil {
			return err
		}
		header := &zip.FileHeader{Name: name, Method: zip.Deflate, Modified: info.ModTime()}
		if int64(len(content)) < info.Size() {
			header.Comment = strconv.FormatInt(info.Size(), 10)
		}
		file, err := archive.CreateHeader(header)
		if err == nil {
			_, err = file.Write(content)
		}
		return err
	})
	err = errors.Join(err, archive.Close())
	return packed.Bytes(), err
}

func readWritten(path string) (content []byte, err error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	for {
		next, err := io.ReadAll(io.LimitReader(file, block))
		if err != nil || len(next) == 0 || bytes.Count(next, []byte{0}) == block {
			return content, err
		}
		content = append(content, next...)
	}
}

// Unpack fills a directory from an archive of Pack, and returns the time of its first file.
func Unpack(path, dir string) (time.Time, error) {
	archive, err := zip.OpenReader(path)
	if err != nil {
		return time.Time{}, err
	}
	defer archive.Close()
	err = os.CopyFS(dir, archive)
	for _, file := range archive.File {
		if size, _ := strconv.ParseInt(file.Comment, 10, 64); size > 0 && err == nil {
			err = os.Truncate(filepath.Join(dir, file.Name), size)
		}
	}
	return archive.File[0].Modified, err
}
