#!/bin/sh
# A fake test binary, called with "--exact NAME". See tests.rs.
gone=$(cat "$GUARDS_FOLDER/gone" 2>/dev/null)
echo "$2 $gone" >>runs
case $2 in
  strict) touch "$GUARDS_FOLDER/1.decided" "$GUARDS_FOLDER/2.decided"; [ "$gone" != 1 ] && [ ! -e fault ] ;;
  broken) touch "$GUARDS_FOLDER/3.decided"; false ;;
esac
