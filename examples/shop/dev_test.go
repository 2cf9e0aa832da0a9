package main

import "os"

func Example_dev() {
	os.Args = []string{"shop", "dev", "--end", "input.jsonl"}
	main()
	// Unordered output:
	// revenue  {"key":"north","start":"2026-03-01T10:00:00Z","end":"2026-03-01T11:00:00Z"}  320
	// unpaid-orders  "o2"  {"Customer":"anna","Cents":70}
}
