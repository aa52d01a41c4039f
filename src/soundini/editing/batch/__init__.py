"""Many edits from one file. All are checked first, finished ones are skipped, and each can be resumed.

Memory is counted on torch's ``meta`` device, so a batch knows before it begins whether every row fits. The recipe beside an
output decides whether its row is finished, and the manifest is only a log. A batch file cannot grant itself access, so only the
command line can set the root folder.
"""
