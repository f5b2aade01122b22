# For the proofs of installations, which source this file after proof.sh.

provides_screens() {
    [ "$(holm node show host1 -o json | jq -r .capabilities.screen)" = yes ]
}

lacks_screen_rom() {
    [[ $(holm node show host1) == *'screen.rom is missing'* ]]
}

# has_screen_rom FOLDER: the ROM and its licence are there, and the node accepts the ROM.
has_screen_rom() {
    [ -s "$1/screen.rom" ] || fail "$1 has no screen.rom"
    grep -q 'Redistribution and use' "$1/screen.rom.license" || fail "$1 has no licence for screen.rom"
    until_so 90 "the node provides screens" provides_screens
}
