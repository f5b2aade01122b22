use super::*;

/// The rows, and the lines that have a warning.
fn read(bytes: impl AsRef<[u8]>) -> Result<(Vec<String>, Vec<usize>), FileError> {
    let (known, mut warnings) = (BTreeSet::from(["SHOP_ID".to_owned()]), Vec::new());
    let rows = parse(bytes.as_ref(), &known, &BTreeSet::from(["a", "b"]), &mut warnings)?.1;
    let shown = rows.iter().map(|(_, row)| format!("{} {:?}", row.cell, row.variables)).collect();
    Ok((shown, warnings.iter().map(|warning| warning.line).collect()))
}

#[test]
fn spreadsheets_give_the_same_rows() {
    for text in [
        "cell,till_memory\nberlin,2G\nbonn,\n",
        "sep=;\nCell;Till Memory;# Owner\nberlin;2G;Kim\n;;\nbonn;;\n",
        "Our shops\n\ncell\ttill_memory\t\n# north\n berlin \t\"2G\"\t\nbonn",
        "cell, till_memory\nberlin, \"2G\"\nbonn\n",
    ] {
        assert_eq!(read(text).unwrap().0, [r#"berlin {"till_memory": "2G"}"#, "bonn {}"], "{text}");
    }
}

#[test]
fn mistakes_name_their_line() {
    for (text, expected) in [
        ("name,memory\nberlin,2G", "line 1: the file needs a header with a column `cell`"),
        ("cell,a,A\nberlin,1,2", "line 1: the column `a` is there twice"),
        ("cell,a\nberlin,1\n\nberlin,2", "line 4: cell `berlin` is already on line 2"),
        ("cell,a\nberlin,1,5G", "line 2: the value `5G` is in a column without a name"),
        ("cell,a\nberlin,\"1\nbonn,2", "line 2: a quote is not closed"),
        ("cell,a\nberlin,\"1", "line 2: a quote is not closed"),
        ("cell,# note\nberlin,\"new\nbonn,old", "line 2: a quote is not closed"),
        ("cell,# note\nberlin,\"new\nbonn,\"old\"\nulm,", "line 2: a quote is not closed"),
        ("cell, a\nberlin, \"1\nbonn, 2", "line 2: the quote in `a` is not closed"),
        ("cell,a\nberlin,\"1\n2\"", "line 2: `a` has several lines"),
        ("cell,a\nberlin,#N/A", "line 2: `a` has the spreadsheet error `#N/A`"),
        ("cell,a\nberlin,Err:502", "line 2: `a` has the spreadsheet error"),
        ("a,cell\n#DIV/0!,berlin", "line 2: `a` has the spreadsheet error"),
        ("cell,a\n#BEZUG!,1", "line 2: `cell` has the spreadsheet error"),
        ("cell,#REF!\nberlin,1", "line 1: the name of a column is the spreadsheet error"),
        ("cell,a\nb,1\n#102,b", "line 3: there is no cell `#102`"),
        ("store,cell,a\n1,b,\n#102,,2G", "line 3: the column `cell` is empty"),
        ("a,1\ncell,store\nb,2", "line 1: the row of cell `a` is above the header"),
        ("cell,a\n,1", "line 2: the column `cell` is empty"),
        ("cell,a\n", "line 1: there is no row below the header"),
    ] {
        let error = read(text).unwrap_err().to_string();
        assert!(error.starts_with(expected), "{error}");
    }
}

#[test]
fn row_is_never_left_out_silently() {
    for (text, row, warned) in [
        ("store,cell\n#102,b", r##"b {"store": "#102"}"##, vec![2]),
        ("store,cell\n# north, south\n,b", "b {}", vec![2]),
        ("cell,store\n#a,101\n#north\nb,", "b {}", vec![2]),
        ("cell,# note\nb,\"\nc,\"", "b {}", vec![2]),
        ("cell,# note\nb,\"two\n\"\"lines\"\"\"", "b {}", vec![]),
        ("cell\n#a\n#102\n# north\nb", "b {}", vec![2, 3]),
        ("# note,cell\n#N/A,b", "b {}", vec![]),
    ] {
        assert_eq!(read(text), Ok((vec![row.to_owned()], warned)), "{text}");
    }
}

#[test]
fn shortened_numbers_are_refused() {
    for value in ["4.01E+12", "4.01E12", "4,01E+12", "#####"] {
        assert!(read(format!("cell;id\na;{value}")).is_err(), "{value}");
    }
    assert!(read("cell;id\nd;4012345678901\ne;LTE+5\nf;#ff0000").is_ok());
}

#[test]
fn column_gets_the_spelling_of_the_site_file() {
    for heading in ["SHOP_ID", "shop_id", "Shop ID"] {
        assert_eq!(read(format!("CELL,{heading}\nb,7")).unwrap().0, [r#"b {"SHOP_ID": "7"}"#]);
    }
}

#[test]
fn encodings_of_windows_give_the_same_values() {
    let units = || "\u{feff}cell\ta\r\nb\tKöln €\r\n".encode_utf16();
    let rows = || vec![r#"b {"a": "Köln €"}"#.to_owned()];
    assert_eq!(read(Vec::from_iter(units().flat_map(u16::to_le_bytes))), Ok((rows(), vec![])));
    assert_eq!(read(Vec::from_iter(units().flat_map(u16::to_be_bytes))), Ok((rows(), vec![])));
    assert_eq!(read(b"cell;a\r\nb;K\xf6ln \x80\r\n"), Ok((rows(), vec![2])));
    assert_eq!(read(b"cell;a\nb;K\xc3\xb6ln\nc;K\xf6ln").unwrap_err().line, 3);
}
