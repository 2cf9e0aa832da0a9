//go:build !linux

package scale

import "errors"

func dropPages(int, string) error { return errors.New("the imitation of a page cache needs Linux") }

func checkDroppable(dir string) error { return dropPages(0, dir) }
