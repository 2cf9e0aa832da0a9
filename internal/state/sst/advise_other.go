//go:build !linux

package sst

import "os"

func adviseRandom(*os.File) {}

func adviseNeed(*os.File, int64, int64) {}

const canAdvise = false
