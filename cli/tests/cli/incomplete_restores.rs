//! A VM that lacks its data or a part of its description stays off.
