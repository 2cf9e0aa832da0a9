package main

import (
	"bytes"
	"errors"
	"log"
	"os"
	"os/signal"
	"path/filepath"
	"runtime/pprof"
	"syscall"
)

// profile begins to profile the process. Each SIGUSR1 writes the files heap and block to dir, and
// then the file cpu for the time since the last signal.
func profile(dir string) {
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, syscall.SIGUSR1)
	go func() {
		for {
			var cpu, heap, block bytes.Buffer
			err := pprof.StartCPUProfile(&cpu)
			<-signals
			pprof.StopCPUProfile()
			partial := filepath.Join(dir, "partial")
			if err := errors.Join(err, pprof.WriteHeapProfile(&heap), pprof.Lookup("block").WriteTo(&block, 0),
				os.WriteFile(filepath.Join(dir, "block"), block.Bytes(), 0o644),
				os.WriteFile(filepath.Join(dir, "heap"), heap.Bytes(), 0o644),
				os.WriteFile(partial, cpu.Bytes(), 0o644), os.Rename(partial, filepath.Join(dir, "cpu"))); err != nil {
				log.Fatalf("write the profiles: %v", err)
			}
		}
	}()
}
